//go:build unix

package command

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestRateRefusesAKeyAfterItsBurst(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	args := func(key string, more ...string) []string {
		return slices.Concat([]string{"rate", "mail", "--calls", "1", "--per", "1d", "--burst", "2", "--key", key}, more)
	}
	if out := w.mustRun(args("alice")...) + w.mustRun(args("alice", "--timeout", "0")...); out != "" {
		t.Errorf("a call that passes prints %q", out)
	}
	for _, timeout := range []string{"0", "1ns", "1h"} {
		code, _, stderr := w.run(args("alice", "--timeout", timeout)...)
		if code != exit.NotAcquired || !strings.Contains(stderr, `the rate of "mail" is used up; retry in 23h5`) {
			t.Errorf("--timeout %s: got %d and %q", timeout, code, stderr)
		}
	}
	w.mustRun(args("bob", "--timeout", "0")...)
	for _, command := range []string{"jobs", "status"} {
		if code, stdout, stderr := w.run(command); code != 0 || strings.Contains(stdout+stderr, "mail") {
			t.Errorf("simba %s exits with %d, and prints %q and %q", command, code, stdout, stderr)
		}
	}
}

func TestRateWeighsShowsAndResetsAKey(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	args := func(more ...string) []string {
		return slices.Concat([]string{"rate", "mail", "--calls", "24", "--per", "1d", "--burst", "10"}, more)
	}
	w.mustRun(args("--weight", "7")...)
	if code, _, stderr := w.run(args("--weight", "4", "--timeout", "0")...); code != exit.NotAcquired {
		t.Errorf("four more calls: got %d and %q", code, stderr)
	}
	if got := w.mustRun(args("--show")...); !strings.HasPrefix(got, "3 of 10 calls left, and all again in ") {
		t.Errorf("--show prints %q", got)
	}
	for _, per := range []string{"1h", "1d"} {
		if code, _, stderr := w.run(args("--reset", "--per", per)...); code != 0 || strings.Contains(stderr, "whole burst already") != (per == "1h") {
			t.Errorf("--reset --per %s: got %d and %q", per, code, stderr)
		}
	}
	if got := w.mustRun(args("--show", "--json")...); got != `{"remaining":10,"reset_after_seconds":0}`+"\n" {
		t.Errorf("after the reset, --show --json prints %q", got)
	}
}

func TestRateWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	w, began := newTestEnv(t), time.Now()
	for range 3 {
		w.mustRun("rate", "vendor", "--calls", "5", "--per", "1s", "--burst", "1")
	}
	if took := time.Since(began); took < 390*time.Millisecond {
		t.Errorf("three calls have passed within %v", took)
	}
}

func TestRateRefusesInvalidArguments(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for args, want := range map[string]string{
		"x --calls 1 --per 1s":                              "needs --calls, --per and --burst",
		"x --calls 0 --per 1s --burst 1":                    "want at least 1 call",
		"x --calls 1 --per 1s --burst -1":                   "a burst of -1",
		"x --calls 1 --per 1s --burst 1 --store memory:":    "exists in this process only",
		"x --calls 1 --per 1s --burst 2 --weight 3":         "want 1 to the burst of 2",
		"x --calls 1 --per 1s --burst 2 --weight 0":         "want 1 to the burst of 2",
		"x --calls 1 --per 1s --burst 1 --show --reset":     "only one of",
		"x --calls 1 --per 1s --burst 1 --reset --weight 1": "only one of",
		"x --calls 1 --per 1s --burst 1 --json":             "needs --show",
		"x:simba.a --calls 1 --per 1s --burst 1":            "reserves",
		"x --calls 1 --per 1s --burst 1 -- true":            "put it after &&",
	} {
		if code, _, stderr := w.run(strings.Fields("rate " + args)...); code != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%s: got %d and %q, want %q", args, code, stderr, want)
		}
	}
}
