package jobs_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/teststore"
	"github.com/simba-go/simba/schedule/jobs"
)

func isMarked(store simba.Store) bool { return must(jobs.New(store).HasUnfinishedCopy(ctx)) }

// interruptAt cancels a copy after the first batch of a step.
func (m *move) interruptAt(step jobs.CopyStep) jobs.CopyResult {
	m.Helper()
	copying, cancel := context.WithCancel(m.Context())
	defer cancel()
	result, err := jobs.Copy(copying, m.from, m.to, jobs.CopyOptions{Client: m.client, Progress: func(p jobs.CopyProgress) {
		if p.Step == step && p.Done > 0 {
			cancel()
		}
	}})
	if !errors.Is(err, context.Canceled) {
		m.Fatalf("got %v, want a cancelled copy", err)
	}
	return result
}

func (m *move) restore(o jobs.CopyOptions) (jobs.CopyResult, error) {
	o.Client = m.client
	return jobs.Copy(m.Context(), m.to, memory.New(), o)
}

func TestUnfinishedCopyIsNoSource(t *testing.T) {
	for _, step := range []jobs.CopyStep{jobs.CopyChecking, jobs.CopyWriting, jobs.CopyVerifying} {
		inMove(t, func(m *move) {
			if !m.interruptAt(step).Unfinished || !isMarked(m.to) {
				m.Errorf("%s: the target has no mark", step)
			}
			if r, err := m.restore(jobs.CopyOptions{}); !errors.Is(err, jobs.ErrInvalid) || r.Written > 0 {
				m.Errorf("%s: a restore has returned %+v and %v", step, r, err)
			}
			if !must(m.restore(jobs.CopyOptions{Unchecked: true})).Unfinished {
				m.Errorf("%s: an unchecked copy has lost the mark", step)
			}
			if _, err := m.copy(m.behindBy(time.Hour), jobs.CopyOptions{}); err == nil || !isMarked(m.to) {
				m.Errorf("%s: got %v, want a refusal that keeps the earlier mark", step, err)
			}
			must(m.copy(m.to, jobs.CopyOptions{}))
			m.wantCopied()
			must(m.restore(jobs.CopyOptions{}))
			if m.interruptAt(step); isMarked(m.to) {
				m.Errorf("%s: a repetition has marked a whole copy", step)
			}
		})
	}
}

func TestCopyOutlastsItsSession(t *testing.T) {
	inMove(t, func(m *move) {
		var isDown atomic.Bool
		target := teststore.Intercept(m.to, func(ctx context.Context, _ *teststore.Call, do func(context.Context) error) error {
			if isDown.Load() {
				return errors.New("no route")
			}
			return do(ctx)
		})
		must(m.copy(target, jobs.CopyOptions{Progress: func(p jobs.CopyProgress) {
			if p.Step == jobs.CopyVerifying && p.Done == 0 {
				isDown.Store(true)
				time.Sleep(time.Minute)
				isDown.Store(false)
			}
		}}))
		m.wantCopied()
	})
}

func TestClientsRefuseAnUnfinishedCopy(t *testing.T) {
	inMove(t, func(m *move) {
		m.interruptAt(jobs.CopyWriting)
		var failures atomic.Int32
		flaky := teststore.Refuse(m.to, func(msg actor.Message) error {
			if _, isRead := msg.(*backend.ReadNotesRequest); isRead && failures.Add(1) <= 3 {
				return errors.New("no route")
			}
			return nil
		})
		if _, err := simba.Open(m.Context(), flaky, m.client...); !errors.Is(err, simba.ErrUnfinishedCopy) {
			m.Fatalf("got %v", err)
		}
		must(m.copy(m.to, jobs.CopyOptions{}))
		if err := must(simba.Open(m.Context(), m.to, m.client...)).Close(m.Context()); err != nil {
			m.Error(err)
		}
	})
}
