package cron

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/storecall"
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
			if err := t.writeSources(ctx, access.Of(s.Client)); err != nil {
				s.Log.Debug("simba: the lines of the jobs were not recorded", "err", err)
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
	store := storecall.Store{Ref: client.Store, Timeout: sourcesTimeout}
	stored, err := storecall.Do[backend.ReadNotesAnswer](ctx, store, func(c backend.Call) actor.Message {
		return &backend.ReadNotesRequest{Call: c, Names: slices.Sorted(maps.Keys(byLease))}
	})
	if err != nil {
		return err
	}
	writes, replies := 0, make(storecall.Replies, len(byLease))
	for _, e := range stored.Entries {
		if _, changed := byLease[e.Name].Apply(e.Note.Text); changed {
			note := notestore.NoteConfig{Env: client.Env, Name: e.Name, ReplyTo: replies}
			writer := client.System.Spawn("source "+e.Name, notestore.NewAmend(note, byLease[e.Name]))
			defer writer.Tell(notestore.Close{})
			writes++
		}
	}
	for range writes {
		select {
		case m := <-replies:
			if err := m.(notestore.Amended).Err; err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return stored.Err
}
