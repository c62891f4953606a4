package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/storecall"
)

// changesPerBatch is the number of controls that changeAll locks at the same time.
const changesPerBatch = 250

// changeAll changes the controls of many names, and updates them in n. It tells all leaders with
// one announcement at the end, even after an error.
func (s *session) changeAll(ctx context.Context, n notes, names []string, change job.Change) error {
	if len(names) == 0 {
		return nil
	}
	return s.changeEach(ctx, n, names, func(string) job.Change { return change })
}

// changeByName returns the change for the control of a name.
type changeByName func(name string) job.Change

// changeEach is like changeAll, with a different change for each name.
func (s *session) changeEach(ctx context.Context, n notes, names []string, changeOf changeByName) (err error) {
	for batch := range slices.Chunk(names, changesPerBatch) {
		if err = s.changeBatch(ctx, n, batch, changeOf); err != nil {
			break
		}
	}
	if err == nil {
		err = s.announceAll(ctx)
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	_ = s.announceAll(ctx) // the error below covers its failure
	return fmt.Errorf("%w: %w; only some jobs may have changed, so repeat the request", simba.ErrUnknownOutcome, err)
}

func (s *session) changeBatch(ctx context.Context, n notes, names []string, changeOf changeByName) error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	answers, underWay := make(storecall.Replies, len(names)), make(map[actor.Ref]string)
	defer func() {
		for ref := range underWay {
			ref.Tell(notestore.Close{})
		}
	}()
	begin := func(name string) {
		lease, change := job.ControlName(name), changeOf(name)
		note := notestore.NoteConfig{Env: s.parts.Env, Name: lease, Known: n[lease], ReplyTo: answers}
		amend := notestore.NewAmend(note, job.Change(func(c *job.Control) {
			c.Name = job.HiddenName(name, lease)
			change(c)
			c.MakeRoom()
		}))
		underWay[s.parts.System.Spawn("amend "+lease, amend)] = name
	}
	for _, name := range names {
		begin(name)
	}
	const maxFailures = 5 // of one name; they outlast the lease of a process that has died
	failures := make(map[string]int)
	for len(underWay) > 0 {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case answer := <-answers:
			result := answer.(notestore.Amended)
			name := underWay[result.From]
			delete(underWay, result.From)
			if result.Err == nil {
				n[job.ControlName(name)] = backend.Note{Version: result.Version, Text: result.Text}
				continue
			}
			failures[name]++
			if failures[name] == maxFailures {
				return fmt.Errorf("writing the request for %q: %w", name, result.Err)
			}
			begin(name)
		}
	}
	return nil
}

// announceAll makes each leader read all its controls. It leaves out a version of the note of
// [job.RequestsName], which the leaders of each release take for an announcement that they have missed.
func (s *session) announceAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock, err := s.client.Lock(ctx, job.RequestsName)
	if err != nil {
		return err
	}
	defer lock.Release(ctx) // the release continues after an error
	note, err := s.putNote(ctx, lock.Term, backend.Note{})
	if err != nil {
		return err
	}
	note.Version += 2
	note.Text = cmp.Or(note.Text, job.ControlName(job.RequestsName)) // a store may remove an empty note
	_, err = s.putNote(ctx, lock.Term, note)
	return err
}

// putNote writes the note of a term's lease, and returns the one that the store keeps.
func (r reader) putNote(ctx context.Context, t *simba.Term, note backend.Note) (backend.Note, error) {
	lease := backend.Lease{Name: t.Name(), Token: t.Token()}
	a, err := call(ctx, r, func(c backend.Call) actor.Message {
		return &backend.NoteRequest{Call: c, Session: t.Session(), Lease: lease, Note: note}
	}, func(a *backend.NoteAnswer) error { return a.Err })
	switch {
	case err != nil:
		return backend.Note{}, err
	case !a.Held:
		return backend.Note{}, errors.New("the session of the operator has ended")
	}
	return a.Note, nil
}
