package stall_test

import (
	"context"
	"slices"
	"testing"

	"github.com/simba-go/simba/term"
)

func TestWorkThatIsLeft(t *testing.T) {
	ctx := context.Background()
	stalledRun := func(c *client) { c.elect("stalled").stalled() }
	overrun := func(e *election, stalled bool) {
		if e.begin(); stalled {
			e.stalled()
		}
		e.endTerm()
	}
	for _, tt := range []struct {
		name        string
		start       func(*client)
		onlyStalled bool
		running     []string
	}{
		{"nothing", func(*client) {}, false, nil},
		{"an idle election", func(c *client) { c.elect("a") }, false, nil},
		{"a run", func(c *client) { c.elect("a").begin() }, false, []string{"a"}},
		{"an OnRevoked", func(c *client) { c.elect("a").revoking = true }, false, []string{"a"}},
		{"a stalled run", stalledRun, true, []string{"stalled"}},
		{"and a run", func(c *client) { stalledRun(c); c.elect("a").begin() }, false, []string{"a", "stalled"}},
		{"and a lock", func(c *client) { stalledRun(c); c.lock(ctx, "a") }, false, []string{"stalled"}},
		{"and its lock", func(c *client) { stalledRun(c); term.MarkStalled(c.lock(ctx, "a").terms[0]) }, true, []string{"stalled"}},
		{"and a key", func(c *client) { stalledRun(c); c.add(ctx, &key{holder: c.newHolder(ctx)}) }, false, []string{"stalled"}},
		{"a stalled key after its term", func(c *client) {
			k := &key{holder: c.newHolder(ctx, "a"), hasStalled: true}
			term.End(k.stalled(), term.Stopped)
			k.terms = nil
			c.add(ctx, k)
		}, true, []string{"a"}},
		{"a stalled run after its term", func(c *client) { overrun(c.elect("a"), true) }, true, []string{"a"}},
		{"and a candidate for its name", func(c *client) { overrun(c.elect("a"), true); c.elect("a").endTerm() }, false, []string{"a"}},
		{"a run after its term", func(c *client) { stalledRun(c); overrun(c.newElection("a"), false) }, false, []string{"a", "stalled"}},
		{"a run that has returned after its term", func(c *client) {
			stalledRun(c)
			e := c.newElection("a")
			overrun(e, false)
			term.EndWork(e.term)
		}, true, []string{"stalled"}},
		{"a stalled partition", func(c *client) { c.share("g:0")[0].stalled() }, true, []string{"g:0"}},
		{"and a different partition", func(c *client) {
			partitions := c.share("g:0", "g:1")
			partitions[0].stalled()
			partitions[1].begin()
		}, false, []string{"g:0", "g:1"}},
	} {
		run(t, tt.name, func(t *testing.T, c *client) {
			tt.start(c)
			if got := c.HasOnlyStalledWork(); got != tt.onlyStalled {
				t.Errorf("HasOnlyStalledWork is %v", got)
			}
			if got := slices.Sorted(slices.Values(c.RunningWork())); !slices.Equal(got, tt.running) {
				t.Errorf("%q run, want %q", got, tt.running)
			}
		})
	}
}
