//go:build unix

package command

import (
	"strings"
	"testing"
	"time"
)

var commandsWithTimeouts = []string{
	"lock x --timeout 0s", "lock x --timeout 20s", "lock x --timeout 0s --skipped-code 0",
	"lock x --timeout 0s --limit 2", "lock x --timeout 20s --limit 2",
	"lock x --timeout 0s --shared", "lock x --timeout 1ms --exclusive",
	"once x --key k --timeout 20s", "once x --per 1d --tz UTC --timeout 1s",
}

func TestCommandsWaitWhileLeasesAreWithheld(t *testing.T) {
	for _, line := range commandsWithTimeouts {
		t.Run(line, func(t *testing.T) {
			inVirtualTime(t, func(e *localEnv) {
				e.withheldUntil = time.Now().Add(time.Minute)
				code, out := e.start(line + " -- " + e.vanishingCommand(0)).wait() // it fails when its turn has come
				late := time.Since(e.withheldUntil)
				if code != 127 || late < 0 || late > time.Second || strings.Count(out, "WARN") != 1 {
					e.t.Errorf("got %d and\n%s\n%v after the wait; want one warning, and an attempt to start CMD", code, out, late)
				}
			})
		})
	}
}

func TestSignalEndsTheWaitForWithheldLeases(t *testing.T) {
	for _, line := range commandsWithTimeouts {
		t.Run(line, func(t *testing.T) {
			for _, after := range []time.Duration{30 * time.Second, 41500 * time.Millisecond} {
				inVirtualTime(t, func(e *localEnv) {
					began := time.Now()
					e.withheldUntil = began.Add(time.Hour)
					code, out := e.start(line + " -- true").stopAfter(after).wait()
					if code != 143 || time.Since(began) > after+time.Second {
						e.t.Errorf("got %d and\n%s\nafter %v", code, out, time.Since(began))
					}
				})
			}
		})
	}
}

func TestHolderAfterWithheldLeasesMeans75(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.withheldUntil = time.Now().Add(time.Minute)
		e.hold("other", "x", time.Hour)
		e.expectAfter(time.Minute, "lock x --timeout 0s -- true", 75, "! WARN …grants no lease yet…", `! simba: …held by "other"…`)
	})
}
