package jobs_test

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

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
		-time.Second:   "can move now",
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
