//go:build unix

package command

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/spf13/cobra"
)

// TestScheduleRunsAgain: a CMD that fails runs again in the same term, until simba gets a signal.
func TestScheduleRunsAgain(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("schedule", "x", "--every", "1ms", "--", "sh", "-c", `echo "begin $SIMBA_TOKEN"; exit 9`)
	token := p.beginToken()
	for range 5 {
		if again := p.beginToken(); again != token {
			t.Errorf("token %d after %d", again, token)
		}
	}
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	p.readRest()
	if stderr := p.stderr.String(); !strings.Contains(stderr, "a run of a schedule failed") || !strings.Contains(stderr, "exit code 9") {
		t.Errorf("stderr: %q", stderr)
	}
	if !w.vacant("x") {
		t.Error("the lease was not released")
	}
}

// TestScheduleHandsOver: the next leader begins when CMD has ended.
func TestScheduleHandsOver(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	first := w.start("schedule", "x", "--rate", "10ms", "--", "sh", "-c", writesJournal)
	token := first.beginToken()
	w.waitForJournal(token, 5)
	second := w.start("schedule", "x", "--rate", "10ms", "--", "sh", "-c", writesJournal)
	first.signal(syscall.SIGTERM)
	first.expectExit(143)
	next := second.beginToken()
	if next <= token {
		t.Errorf("token %d after %d", next, token)
	}
	w.waitForJournal(next, 5)
	second.signal(syscall.SIGTERM)
	second.expectExit(143)
	w.checkJournal()
	for _, p := range []*process{first, second} {
		if stderr := p.stderr.String(); strings.Contains(stderr, "failed") {
			t.Errorf("simba reports a failure of a CMD that it has stopped: %q", stderr)
		}
	}
}

// TestScheduleByCron: with a cron line whose next time is years away, simba holds the lease and does not run CMD.
func TestScheduleByCron(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.store() // creates the file that simba status needs
	p := w.start("schedule", "x", "--cron", "0 0 29 2 *", "--tz", "Australia/Lord_Howe", "--", "sh", "-c", exitsOnTerm)
	w.waitFor("it leads", func() bool { return !w.vacant("x") })
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	if got := p.readRest(); got != "" {
		t.Errorf("CMD has run: %q", got)
	}
	if !w.vacant("x") {
		t.Error("the lease was not released")
	}
}

// TestScheduleDurable: with --durable, the store records which times have been handled.
func TestScheduleDurable(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.store()     // creates the file that simba status needs
	for range 2 { // the second process starts within the same hour
		p := w.start("schedule", "x", "--rate", "1h", "--durable", "--", "sh", "-c", `echo run >>journal`)
		w.waitFor("it leads", func() bool { return !w.vacant("x") })
		w.waitFor("it has run", func() bool { text, _ := os.ReadFile(w.path("journal")); return len(text) > 0 })
		p.signal(syscall.SIGTERM)
		p.expectExit(143)
	}
	if text, err := os.ReadFile(w.path("journal")); err != nil || string(text) != "run\n" {
		t.Errorf("CMD has written %q, %v", text, err)
	}
}

// TestScheduleFlags checks the schedules that the flags describe.
func TestScheduleFlags(t *testing.T) {
	for args, want := range map[string]simba.When{
		"--every 30s":                          simba.Every(30 * time.Second),
		"--rate 1m --jitter 10s --delay 5s":    simba.Rate(time.Minute),
		"--cron @daily --tz Europe/Berlin":     simba.Cron("@daily", "Europe/Berlin"),
		"--tz UTC --cron=0,30\t3-5\t*\t*\tmon": simba.Cron("0,30\t3-5\t*\t*\tmon", "UTC"),
	} {
		f, cmd := &scheduleFlags{}, &cobra.Command{}
		f.register(cmd)
		if err := cmd.ParseFlags(strings.Split(args, " ")); err != nil {
			t.Fatal(err)
		}
		got, opts, err := f.when()
		if err != nil || got != want || len(opts) != 2 {
			t.Errorf("%q: %v, %v, %d options", args, got, err, len(opts))
		}
	}
}

func TestScheduleReliable(t *testing.T) {
	for args, want := range map[string]string{
		"--rate 32s":                          "34 attempts, backoff 1s, drain 20s",
		"--rate 1h --retry-within 5m":         "8 attempts, backoff 10s, drain 20s",
		"--rate 1h --drain 0s":                "8 attempts, backoff 10s, drain 0s",
		"--rate 1h --attempts 2 --backoff 1m": "2 attempts, backoff 1m0s, drain 20s",
		"--rate 32s --attempts 200":           "200 attempts, backoff 1s, drain 20s",
		"--every 1h":                          "0 attempts, backoff 0s, drain 20s",
		"--every 1h --retry-within 5m":        "--retry-within applies to --rate and --cron only",
		"--rate 1h --backoff 1m":              "--backoff applies to --attempts only",
	} {
		f, cmd := &scheduleFlags{}, &cobra.Command{}
		f.register(cmd)
		if err := cmd.ParseFlags(strings.Fields(args + " --reliable")); err != nil {
			t.Fatal(err)
		}
		when, opts, err := f.when()
		got := fmt.Sprint(err)
		if err == nil {
			p, _ := planOf(when, opts) // when has checked them
			got = fmt.Sprintf("%d attempts, backoff %v, drain %v", p.Attempts, p.Backoff, p.Drain)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}
