package liveness

import (
	"context"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/storecall"
)

// The pause between two scans grows with the number of files, which limits the work of a machine with
// many clients.
const (
	scanInterval = 20 * time.Millisecond
	scanPerFile  = 2 * time.Millisecond
	// retryDelay is the pause after the store has not closed a session.
	retryDelay = 500 * time.Millisecond
)

// A Watcher keeps the file of a client current, and closes the sessions of processes that have ended.
// It is not safe for concurrent use.
type Watcher struct {
	// File is the file of the client.
	File *File
	// Session returns the current session of the client, or "" if it has none.
	Session func() string
	// Store closes the sessions.
	Store storecall.Store
	// Closed gets each session whose end the store has confirmed.
	Closed func(session string)
	// Failed is called once, if the session cannot be recorded. Those of others are still closed.
	Failed func(error)

	closed map[string]bool // of the sessions in the last scan
	failed bool
}

// Check does the work once, and returns the time until the next call.
func (w *Watcher) Check(ctx context.Context) time.Duration {
	if session := w.Session(); session != "" {
		if err := w.File.Announce(session); err != nil && !w.failed {
			w.failed = true
			w.Failed(err)
		}
	}
	dead, files := w.File.Scan()
	pause := scanInterval + time.Duration(files)*scanPerFile
	closed, available := make(map[string]bool), true
	for _, session := range dead {
		if closed[session] = w.closed[session]; !closed[session] && available {
			available = w.closeSession(ctx, session)
			closed[session] = available
		}
	}
	if w.closed = closed; !available {
		return max(pause, retryDelay)
	}
	return pause
}

// closeSession closes the session of a different process, and reports whether the store has confirmed it.
func (w *Watcher) closeSession(ctx context.Context, session string) bool {
	answer, err := storecall.Do[backend.CloseAnswer](ctx, w.Store, func(call backend.Call) actor.Message {
		return &backend.CloseRequest{Call: call, Session: session}
	})
	if err != nil || answer.Err != nil {
		return false
	}
	w.Closed(session)
	return true
}

// Run calls Check repeatedly until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	timer := time.NewTimer(scanInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			timer.Reset(w.Check(ctx))
		}
	}
}
