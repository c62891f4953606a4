package sqlite

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// processCount is the number of processes that compete in these tests.
const processCount = 16

// If many processes open a file that does not exist yet at the same moment, it is created once.
func TestManyProcessesOpenANewFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "leases.db")
	processes := make([]*testprocess.Process, processCount)
	for i := range processes {
		processes[i] = start(t, "first", path, fmt.Sprintf("name-%d", i))
	}
	for _, p := range processes {
		p.Expect("ready")
	}
	for _, p := range processes {
		p.Send("go")
	}
	for _, p := range processes {
		if line := p.Line(); !strings.HasPrefix(line, "token ") {
			t.Errorf("a process reported %q, want a token", line)
		}
	}
	s := openStore(t, path, systemEnvironment())
	if held, err := s.Inspect(s.Ctx, nil); err != nil || len(held) != processCount {
		t.Errorf("%d leases are held (%v), want %d", len(held), err, processCount)
	}
}

// Processes that increment a counter in a file, each time under the same lease, lose no increment.
func TestProcessesIncrementACounterUnderALease(t *testing.T) {
	const each = 6
	dir := t.TempDir()
	counter := filepath.Join(dir, "counter")
	if err := os.WriteFile(counter, []byte("0"), 0o600); err != nil {
		t.Fatal(err)
	}
	processes := make([]*testprocess.Process, processCount)
	for i := range processes {
		processes[i] = start(t, "count", filepath.Join(dir, "leases.db"), counter, each)
	}
	for _, p := range processes {
		p.Expect("done")
	}
	if got, err := os.ReadFile(counter); err != nil || string(got) != fmt.Sprint(processCount*each) {
		t.Errorf("the counter is %s (%v), want %d", got, err, processCount*each)
	}
}

// countRole has the arguments PATH COUNTER N. It increments the number in the file COUNTER N times, each time under the lease.
func countRole(p *roleProcess) error {
	return withSession(p.args[0], time.Hour, func(ctx context.Context, s *Store, session string) error {
		vacated := watchName(ctx, s, "counter")
		for range p.number(2) {
			token, err := waitFor(ctx, s, session, "counter", vacated)
			if err != nil {
				return err
			}
			if err := increment(p.args[1]); err != nil {
				return err
			}
			if err := s.Release(ctx, session, []backend.Lease{{Name: "counter", Token: token}}); err != nil {
				return err
			}
		}
		p.report("done")
		return nil
	})
}

// increment adds 1 to the number in a file.
func increment(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(string(text))
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(strconv.Itoa(n+1)), 0o600)
}

// watchName returns a channel that receives a value when name may have become vacant.
func watchName(ctx context.Context, s *Store, name string) <-chan struct{} {
	set := backend.NewNameSet()
	set.Update([]string{name}, nil)
	vacated := make(chan struct{}, 1)
	go s.Watch(ctx, set, func(...string) {
		select {
		case vacated <- struct{}{}:
		default:
		}
	})
	return vacated
}

// waitFor tries to acquire a name until it succeeds, and waits in between until the name may be vacant.
func waitFor(ctx context.Context, s *Store, session, name string, vacated <-chan struct{}) (token uint64, err error) {
	for {
		outcomes, err := s.Acquire(ctx, session, []string{name}, backend.Each)
		if err != nil {
			return 0, err
		}
		if outcomes[0].Won {
			return outcomes[0].Token, nil
		}
		select {
		case <-vacated:
		case <-time.After(time.Second): // a notification may be lost
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
