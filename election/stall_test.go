package election_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/term"
)

func TestStalledWorkGetsNoExtension(t *testing.T) {
	const extension = 5 * time.Second
	stall := func(h *harness, t *term.Term) {
		term.MarkStalled(t)
		h.send(election.Stall{Term: t})
	}
	stop := func(h *harness, _ *term.Term) { h.ask(election.Stop{}) }
	for _, tt := range []struct {
		name  string
		steps []func(*harness, *term.Term)
		want  time.Duration
	}{
		{"a handover", []func(*harness, *term.Term){stop}, lease + extension},
		{"a stall", []func(*harness, *term.Term){stall}, lease},
		{"a stall during a handover", []func(*harness, *term.Term){stop, stall}, lease},
	} {
		h := newHarness(t, func(c *election.Config) { c.Extension = func() time.Duration { return extension } })
		led, deadline := h.lead()
		for _, step := range tt.steps {
			step(h, led)
		}
		deadline.Extend(h.node.Now().Add(time.Hour)) // renewals go on
		if got := led.Remaining(); got != tt.want {
			t.Errorf("%s: %v remain, want %v", tt.name, got, tt.want)
		}
		h.sleep(tt.want)
		if led.Reason() == term.None {
			t.Errorf("%s: the term has not ended after %v", tt.name, tt.want)
		}
	}
}
