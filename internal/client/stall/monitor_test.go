package stall_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/term"
)

// The first rows are those of R74. Each row takes locks while the run "job" works, which then stalls.
func TestWhatAStallGivesUp(t *testing.T) {
	for _, tt := range []struct {
		name string
		take func(c *client, e *election, run *lifecycle.Function)
		want []string
	}{
		{"the run's context", func(c *client, _ *election, run *lifecycle.Function) { c.lock(run, "a") }, []string{"a"}},
		{"the context of its term", func(c *client, e *election, _ *lifecycle.Function) { c.lock(e.context(), "a") }, []string{"a"}},
		{"the context of its lock", func(c *client, _ *election, run *lifecycle.Function) {
			c.lock(c.lock(c.lock(run, "a").context(), "b").context(), "c")
		}, []string{"a", "b", "c"}},
		{"any other context", func(c *client, _ *election, _ *lifecycle.Function) { c.lock(context.Background(), "a") }, nil},

		{"a detached context", func(c *client, _ *election, run *lifecycle.Function) { c.lock(context.WithoutCancel(run), "a") }, []string{"a"}},
		{"an inner function", func(c *client, _ *election, run *lifecycle.Function) { c.lock(c.lock(run, "a").begin(), "b") }, []string{"a", "b"}},
		{"several names are given up together", func(c *client, _ *election, run *lifecycle.Function) { c.lock(run, "a", "b") }, []string{"a"}},
		{"the context of the second name", func(c *client, _ *election, run *lifecycle.Function) {
			c.lock(term.WorkContext(c.lock(run, "a", "b").terms[1]), "c")
		}, []string{"a", "c"}},
		{"the context of a worker's second name", func(c *client, _ *election, run *lifecycle.Function) {
			worker := c.lock(c.lock(run, "a").context(), "b", "b2")
			c.lock(term.WorkContext(worker.terms[1]), "c")
		}, []string{"a", "b", "c"}},
		{"a call that still waits", func(c *client, _ *election, run *lifecycle.Function) { c.lock(run) }, nil},
		{"a different run", func(c *client, _ *election, _ *lifecycle.Function) { c.lock(c.elect("other").begin(), "a") }, nil},
		{"an earlier run of the same term", func(c *client, e *election, _ *lifecycle.Function) {
			ctx, cancel := context.WithCancel(context.Background())
			earlier := c.Registry.NewFunction(ctx, nil)
			earlier.Leads = e.term
			c.lock(earlier, "a")
			earlier.End()
			cancel()
		}, nil},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			e := c.elect("job")
			tt.take(c, e, e.begin())
			c.watch(e.term)

			got := c.awaitStall()
			if len(got) == 0 || got[0] != "job" {
				t.Fatalf("%q are given up, want the run first", got)
			}
			if parts := slices.Sorted(slices.Values(got[1:])); !slices.Equal(parts, tt.want) {
				t.Errorf("%q are given up with the run, want %q", parts, tt.want)
			}
			if len(c.events) != 1 {
				t.Errorf("got %d events, want one", len(c.events))
			}
		})
	}
}

func TestStallOfAnInnerFunctionSparesTheRun(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		e := c.elect("job")
		run := e.begin()
		c.lock(run, "sibling")
		inner := c.lock(run, "inner")
		c.lock(inner.begin(), "innermost")
		c.watch(inner.terms[0])
		if got, want := c.awaitStall(), []string{"inner", "innermost"}; !slices.Equal(got, want) {
			t.Errorf("%q are given up, want %q", got, want)
		}
		if term.HasStalled(e.term) {
			t.Error("the run counts as stalled")
		}
	})
}

func TestStallIsReportedAndMarksAllParts(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		e := c.elect("job")
		both := c.lock(e.begin(), "a", "b")
		c.watch(e.term)
		c.awaitStall()
		event := c.events[0]
		if event.Name != "job" || event.Token != e.term.Token() || event.Limit != limit {
			t.Errorf("got the event %+v", event)
		}
		if !strings.Contains(event.Stack, "awaitStall") {
			t.Errorf("the stack is not that of the work: %s", event.Stack)
		}
		for _, part := range both.terms {
			if !term.HasStalled(part) {
				t.Errorf("%s does not count as stalled", part.Name())
			}
		}
	})
}

func TestOwnerOfAStall(t *testing.T) {
	single := func(c *client) *election { return c.elect("job") }
	partition := func(c *client) *election { return c.share("other", "job")[1] }
	forget := func(e *election) { e.terms = nil }
	lose := func(e *election) { term.End(e.term, term.TakenOver) }
	for _, tt := range []struct {
		name    string
		start   func(*client) *election
		then    func(*election)
		isFound bool
	}{
		{"an election", single, func(*election) {}, true},
		{"an election whose term is over", single, (*election).endTerm, true},
		{"an election that has moved on", single, forget, false},
		{"a partition", partition, func(*election) {}, true},
		{"a partition whose term is over", partition, (*election).endTerm, true},
		{"a partition that has moved on", partition, forget, false},
		{"a lost term", single, lose, false},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			e := tt.start(c)
			e.begin()
			tt.then(e)
			c.watch(e.term)
			if got := c.awaitStall(); slices.Equal(got, []string{"job"}) != tt.isFound {
				t.Errorf("%q are given up", got)
			}
		})
	}
}

func TestLateSearchSparesTheLocksOfTheNextRun(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		e := c.elect("job")
		e.onTerms = sync.OnceFunc(func() { term.EndWork(e.term) }) // the stalled run returns during the search
		c.lock(e.begin(), "a")
		c.watch(e.term)
		if got := c.awaitStall(); slices.Contains(got, "a") {
			t.Errorf("%q are given up", got)
		}
	})
}

func TestManyStallsAtTheSameTime(t *testing.T) {
	run(t, "", func(t *testing.T, c *client) {
		const count = 100
		for range count {
			c.watch(c.lock(t.Context(), "a").terms[0])
		}
		if got := len(c.awaitStall()); got != count {
			t.Errorf("%d of %d are given up", got, count)
		}
	})
}

func TestExpireReleasesWhenTheLastTermIsOver(t *testing.T) {
	for _, tt := range []struct {
		name    string
		closing bool
		want    time.Duration
	}{
		{"renewals do not extend it", false, 40 * time.Second},
		{"Close shortens it", true, lease},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			if tt.closing {
				c.mu.Lock()
				c.Registry.BeginClosing(lease, time.Time{})
				c.mu.Unlock()
			}
			began, renewed := time.Now(), c.newDeadline(40*time.Second)
			terms := []*term.Term{term.New("a", "s", 1, renewed), term.New("b", "s", 2, c.newDeadline(time.Second))}
			released := make(chan struct{})
			c.Expire(terms, func() { close(released) })
			renewed.Extend(c.System.Clock().Now().Add(time.Hour))
			<-released
			if took := time.Since(began); took != tt.want || terms[0].Valid() {
				t.Errorf("released after %v, want %v; the term is valid: %v", took, tt.want, terms[0].Valid())
			}
		})
	}
}
