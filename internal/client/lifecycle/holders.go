package lifecycle

import (
	"context"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/task"
	"github.com/simba-go/simba/term"
)

// longestReleaseWait is how long Close waits for the program to release its locks. It is short,
// because a program may hold a lock until it exits, and then waits in vain.
const longestReleaseWait = 3 * time.Second

// releaseWait returns the time that the holders of locks get from now on. A near deadline of Close
// keeps a quarter for the release.
func (g *Registry) releaseWait() time.Duration {
	if delay := g.LockDelay(); delay > 0 {
		return min(delay, longestReleaseWait)
	}
	return longestReleaseWait // the deadline has passed, so there is no reason to hurry
}

// heldTerms returns the terms of the locks that the program has to release. It needs the mutex.
func (g *Registry) heldTerms() (terms []*term.Term) {
	for r := range g.resources {
		if r.Phase() == Release {
			terms = append(terms, r.(Holder).Terms()...)
		}
	}
	return terms
}

// onlyValid removes the terms that have ended. It reads the program's clock, so call it without the mutex.
func onlyValid(terms []*term.Term) []*term.Term {
	return slices.DeleteFunc(terms, func(t *term.Term) bool { return !t.Valid() })
}

// awaitReleases cancels the contexts of held locks, and waits until the program has released them, or
// their time is over. It does not wait for the store.
func (g *Registry) awaitReleases(ctx context.Context, terms []*term.Term) {
	defer g.LocksEnded.reach()
	if len(terms) == 0 || ctx.Err() != nil || !g.config.AwaitsReleases() {
		return
	}
	wait := g.TimeLeft(g.releaseWait())
	g.givesUp.Store(new(time.Now().Add(wait))) // before the cancellation, after which a holder may ask
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for _, t := range terms {
		term.Interrupt(t, task.ErrHandover)
	}
	for _, t := range terms {
		waitFor(ctx, t.Context().Done())
	}
	if left := onlyValid(terms); len(left) > 0 {
		g.config.NotReleased(left)
	}
	g.NoteProgress()
}
