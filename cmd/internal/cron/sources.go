package cron

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/internal/access"
	"github.com/simba-go/simba/internal/job"
)

const (
	sourcesPerBatch = 100
	sourcesTimeout  = 30 * time.Second // for one batch, and the pause after a failure
)

// recordSources stores the file and line of each job for simba jobs, until ctx is done.
func (s *Service) recordSources(ctx context.Context) {
	var recorded *Table
	for {
		pause := readInterval
		if t := s.table.Load(); t != recorded {
			if err := t.writeSources(ctx, access.Client(s.Client)); err != nil {
				s.Log.Debug("simba: the lines of the jobs were not recorded", "err", s.Hide(err.Error()))
				pause = sourcesTimeout
			} else {
				recorded = t
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (t *Table) writeSources(ctx context.Context, client access.Parts) error {
	path, err := filepath.Abs(t.file.Path)
	if err != nil {
		return err
	}
	scheduled := slices.DeleteFunc(slices.Clone(t.Jobs), (*crontab.Job).AtStart)
	for batch := range slices.Chunk(scheduled, sourcesPerBatch) {
		sources := map[string]job.Source{}
		for _, j := range batch {
			sources[job.SourceName(t.nameOf(j))] = job.Source{File: path, Line: j.Line}
		}
		if err := writeChangedSources(ctx, client, sources); err != nil {
			return err
		}
	}
	return nil
}

// writeChangedSources reads the notes first, so that a restart locks and writes nothing.
func writeChangedSources(ctx context.Context, client access.Parts, byLease map[string]job.Source) error {
	ctx, cancel := context.WithTimeout(ctx, sourcesTimeout)
	defer cancel()
	replies := make(sourceReplies, len(byLease))
	client.Store.Tell(&backend.ReadNotesRequest{
		Call:  backend.Call{ID: 1, ReplyTo: replies, Timeout: sourcesTimeout},
		Names: slices.Sorted(maps.Keys(byLease)),
	})
	stored, err := awaitSourceReply[*backend.ReadNotesAnswer](ctx, replies)
	if err != nil {
		return err
	}
	writes := 0
	for _, e := range stored.Entries {
		if _, changed := byLease[e.Name].Apply(e.Note.Text); changed {
			note := job.NoteConfig{Env: client.Env, Name: e.Name, ReplyTo: replies}
			writer := client.System.Spawn("source "+e.Name, job.NewAmend(note, byLease[e.Name]))
			defer writer.Tell(job.Close{})
			writes++
		}
	}
	for range writes {
		result, err := awaitSourceReply[job.Amended](ctx, replies)
		if err := cmp.Or(err, result.Err); err != nil {
			return err
		}
	}
	return stored.Err
}

// sourceReplies is an [actor.Ref] that keeps as many messages as its buffer holds.
type sourceReplies chan actor.Message

// Tell implements [actor.Ref].
func (r sourceReplies) Tell(m actor.Message) {
	select {
	case r <- m:
	default:
	}
}

func (sourceReplies) String() string { return "sources" }

func awaitSourceReply[M any](ctx context.Context, replies sourceReplies) (none M, err error) {
	select {
	case m := <-replies:
		if reply, ok := m.(M); ok {
			return reply, nil
		}
		return none, errors.ErrUnsupported
	case <-ctx.Done():
		return none, ctx.Err()
	}
}
