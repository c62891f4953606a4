package main

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/fence/fencefile"
)

func newProgress(t *testing.T) *progress {
	path := filepath.Join(t.TempDir(), "sent")
	return &progress{path: path, guard: fencefile.New(path)}
}

func TestFormerLeaderCannotChangeWhatWasLoaded(t *testing.T) {
	p := newProgress(t)
	if err := p.save(1, 7); err != nil {
		t.Fatal(err)
	}
	if sent, err := p.load(t.Context(), 2); sent != 7 || err != nil {
		t.Fatalf("loaded %d (%v), want 7", sent, err)
	}
	if err := p.save(1, 8); !errors.Is(err, fence.ErrStale) {
		t.Errorf("the former leader's save returns %v, want ErrStale", err)
	}
}

func TestLoadGivesUpOnAFrozenWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProgress(t)
		err := p.guard.Do(t.Context(), 1, func(ctx context.Context) error {
			_, err := p.load(ctx, 2)
			return err
		})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
	})
}
