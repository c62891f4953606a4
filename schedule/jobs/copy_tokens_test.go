package jobs_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestCopyRefusesAnImpossibleTokenImmediately(t *testing.T) {
	inMove(t, func(m *move) {
		for _, token := range []uint64{backend.MaxToken, math.MaxInt64, math.MaxUint64} {
			began := time.Now()
			_, err := m.copy(m.to, jobs.CopyOptions{LastToken: token})
			if err == nil || !strings.Contains(err.Error(), "check that number") || time.Since(began) > 0 {
				m.Errorf("%d: got %v after %v", token, err, time.Since(began))
			}
		}
	})
}

func TestCopyWorksAfterTheWaitThatItNames(t *testing.T) {
	inMove(t, func(m *move) {
		options := jobs.CopyOptions{LastToken: uint64(time.Now().Add(10 * time.Minute).UnixMicro())}
		_, err := m.copy(m.to, options)
		_, wait, _ := strings.Cut(err.Error(), "copy again in ")
		time.Sleep(must(time.ParseDuration(wait)))
		must(m.copy(m.to, options))
		m.wantCopied()
	})
}

func TestCopyComparesTheTokensOfAnEmptySource(t *testing.T) {
	for behind, want := range map[time.Duration]string{
		-time.Second:   "can move once it has stopped",
		time.Minute:    "copy again in 59s",
		47 * time.Hour: "copy again in 46h59m",
	} {
		inMove(t, func(m *move) {
			m.from = memory.New()
			began := time.Now()
			_, err := m.copy(m.behindBy(behind), jobs.CopyOptions{})
			_, isBehind := errors.AsType[*jobs.TokenError](err)
			if !errors.Is(err, jobs.ErrNotFound) || isBehind != (behind > 0) || !strings.Contains(err.Error(), want) {
				m.Errorf("got %v, want ErrNotFound with %q", err, want)
			}
			if took := time.Since(began); took > time.Second {
				m.Errorf("the answer took %v", took)
			}
		})
	}
}

func TestCopyCannotRaiseTheTokensOfEachStore(t *testing.T) {
	inMove(t, func(m *move) {
		if r, err := m.copy(m.to, jobs.CopyOptions{RaiseTokens: true}); !errors.Is(err, jobs.ErrInvalid) || r.Written > 0 {
			m.Errorf("got %+v and %v", r, err)
		}
	})
}

// The tokens of an ensemble that has had many elections stand still too.
func TestCopyToTokensThatStandStillAheadOfTheClock(t *testing.T) {
	inMove(t, func(m *move) {
		newNamespace := func() simba.Store {
			var last atomic.Uint64
			last.Store(uint64(time.Now().Add(48 * time.Hour).UnixMicro()))
			return tokenStore{m.to, func(uint64) uint64 { return last.Add(1) }}
		}
		began := time.Now()
		options := jobs.CopyOptions{LastToken: uint64(began.Add(48*time.Hour + time.Minute).UnixMicro())}
		_, err := m.copy(newNamespace(), options)
		_, wait, found := strings.Cut(err.Error(), "create a new one in ")
		if !found || time.Since(began) > time.Second {
			m.Fatalf("got %v after %v", err, time.Since(began))
		}
		time.Sleep(must(time.ParseDuration(wait)))
		must(m.copy(newNamespace(), options))
	})
}

func TestDryRunComparesRecordedTokensWithoutALeaseOfTheSource(t *testing.T) {
	inMove(t, func(m *move) {
		_, err := jobs.Copy(ctx, readOnlyStore{m.from}, m.behindBy(time.Hour), jobs.CopyOptions{DryRun: true, Client: m.client})
		several, ok := errors.AsType[*jobs.DryRunError](err)
		if !ok || !errors.Is(err, jobs.ErrNoSourceToken) || !errors.As(several.Refusals[1], new(*jobs.TokenError)) {
			m.Errorf("got %v, want both refusals", err)
		}
	})
}

type readOnlyStore struct{ *memory.Store }

func (s readOnlyStore) Behavior() actor.Behavior {
	return backend.ServeExtended(struct{ backend.ExtendedNoteStore }{s})
}

func (readOnlyStore) Open(context.Context, time.Duration, string) (backend.Grant, error) {
	return backend.Grant{}, backend.ErrPermission
}

func TestCopyOfAnEmptyStoreToItselfIsOnlyNotFound(t *testing.T) {
	inMove(t, func(m *move) {
		m.from = m.to
		if _, err := m.copy(m.to, jobs.CopyOptions{}); !errors.Is(err, jobs.ErrNotFound) || errors.Is(err, jobs.ErrInvalid) {
			m.Errorf("got %v", err)
		}
	})
}

// A caller that skips an empty source must not overlook the running service.
func TestDryRunMatchesOnlyItsFirstRefusal(t *testing.T) {
	inMove(t, func(m *move) {
		m.from = memory.New()
		service := must(simba.Open(ctx, m.from, m.client...))
		defer service.Close(ctx)
		must(service.Lock(ctx, "feed"))
		_, err := m.copy(m.to, jobs.CopyOptions{DryRun: true})
		if !errors.Is(err, jobs.ErrBusy) || errors.Is(err, jobs.ErrNotFound) || !strings.Contains(err.Error(), "no job records") {
			m.Errorf("got %v, want only ErrBusy, with the text of both refusals", err)
		}
	})
}
