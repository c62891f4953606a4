//go:build unix

package recipes_test

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// virtualTiming goes with the default lease duration, and with the printed options.
var virtualTiming = timing{
	rest: 6 * time.Second, outage: 75 * time.Second, patience: time.Hour, quiet: 3 * time.Minute, lag: 1,
}

// A starter starts a job in one replica. ctx ends with that replica.
type starter func(ctx context.Context, client *simba.Client, work workFunc) error

// A workFunc does the work for a tick, which the text identifies.
type workFunc func(ctx context.Context, tick string) error

// requireCopy ends the test unless the printed code of the row is compiled in this package.
func (r row) requireCopy(t *testing.T) {
	t.Helper()
	indentation := regexp.MustCompile(`(?m)^\t+`)
	copies := indentation.ReplaceAllString(read(t, "printed_test.go")+read(t, "printed_loops_test.go"), "")
	code := r.snippet(t).code
	if isGoExample(r.page) {
		_, code, _ = strings.Cut(code, "\n") // the copy may take a fake as its parameter
	}
	if !strings.Contains(copies, indentation.ReplaceAllString(code, "")) {
		t.Fatalf("copy the printed code to printed_test.go or printed_loops_test.go:\n%s", code)
	}
}

func TestJobsInGo(t *testing.T) {
	for _, r := range table {
		if r.start == nil {
			continue
		}
		t.Run(r.String(), func(t *testing.T) {
			r.requireCopy(t)
			for _, f := range faults {
				t.Run(string(f), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						l := newLedger(virtualTiming)
						l.inject(f, startServices(t, r, l))
						l.judge(t, f, slices.Contains(r.loses, f))
					})
				})
			}
		})
	}
}

// services is a fleet of Go programs in virtual time.
type services struct {
	t       *testing.T
	cluster *simbatest.Cluster
	job     starter
	ledger  *ledger
	all     []*simbatest.Process

	first  sync.Once
	leader *simbatest.Process // has the first run
}

func startServices(t *testing.T, r row, l *ledger) *services {
	time.Sleep(cmp.Or(r.due, 2*time.Hour) - 30*time.Second)
	s := &services{t: t, cluster: simbatest.New(t), job: r.start, ledger: l}
	for range 3 {
		s.start()
	}
	l.awaitFirstRun(t)
	time.Sleep(time.Second)
	return s
}

func (s *services) start() {
	p := s.cluster.Start(fmt.Sprint("replica-", len(s.all)))
	s.all = append(s.all, p)
	check(s.t, s.job(s.t.Context(), p.Client, func(ctx context.Context, tick string) error {
		s.first.Do(func() { s.leader = p })
		return s.ledger.work(ctx, tick)
	}))
}

func (s *services) deploy() {
	standbys := slices.DeleteFunc(slices.Clone(s.all), func(p *simbatest.Process) bool { return p == s.leader })
	for _, p := range slices.Insert(standbys, 0, s.leader) {
		s.start()
		if took, err := shutDown(p); took >= gracePeriod || err != nil {
			s.t.Errorf("%s has shut down in %v: %v", p.Name(), took, err)
		}
	}
}

// shutDown closes a client as the printed programs do, with a context that SIGTERM has cancelled.
func shutDown(p *simbatest.Process) (took time.Duration, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	begun := time.Now()
	err = p.Close(ctx)
	return time.Since(begun), err
}

func (s *services) crash() { s.leader.Crash() }

func (s *services) cutStore() (restore func()) {
	for _, p := range s.all {
		p.Disconnect()
	}
	return func() {
		for _, p := range s.all {
			p.Reconnect()
		}
	}
}

// TestGracePeriodOfTheSafeForm checks the rule of the manual: Drain plus 10 s are enough for a run
// that obeys its context, even if it outlasts the Drain, and even if the store fails meanwhile.
func TestGracePeriodOfTheSafeForm(t *testing.T) {
	for storeFailsAfter := time.Duration(0); storeFailsAfter <= 21*time.Second; storeFailsAfter += time.Second {
		synctest.Test(t, func(t *testing.T) {
			s := startServices(t, row{start: invoices}, newLedger(virtualTiming))
			time.AfterFunc(storeFailsAfter, s.leader.Disconnect)
			// Close returns an error if it cannot reach the store.
			if took, _ := shutDown(s.leader); took >= gracePeriod {
				t.Errorf("if the store fails after %v, the shutdown takes %v", storeFailsAfter, took)
			}
		})
	}
}
