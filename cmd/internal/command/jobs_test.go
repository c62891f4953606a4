//go:build unix

package command

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// expect runs simba, and checks its exit code and output.
func (w *testEnv) expect(t *testing.T, wantCode int, wantOutput string, args ...string) {
	t.Helper()
	if code, stdout, stderr := w.run(args...); code != wantCode || strings.TrimSpace(stdout) != wantOutput {
		t.Errorf("%.200q: exit code %d, output %q, errors %q; want %d, %q", args, code, stdout, stderr, wantCode, wantOutput)
	}
}

func TestOnceRunsUntilSuccess(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	w := newTestEnv(t)
	w.expect(t, 9, "", "once", "x", "--key", "a b", "--", "sh", "-c", "exit 9")
	stopped := w.start("once", "x", "--key", "a b", "--", "sh", "-c", `trap 'exit 0' TERM; echo begun; while :; do sleep 0.1; done`)
	stopped.expectLine("begun")
	w.expect(t, 75, "", "once", "x", "--key", "a b", "--timeout", "50ms", "--", "echo", "too early")
	stopped.signal(syscall.SIGTERM)
	stopped.expectExit(143)
	w.expect(t, 0, "a b", "once", "x", "--key", "a b", "--", "printenv", "SIMBA_KEY")
	w.expect(t, 0, "", "once", "x", "--key", "a b", "--", "echo", "again")
	w.expect(t, 0, "first", "once", "x", "--per", "2400000h", "--tz", "UTC", "--", "echo", "first")
	w.expect(t, 3, "", "once", "x", "--per", "100000d", "--tz", "UTC", "--skipped-code", "3", "--", "echo", "again")
	for _, flags := range []string{"", "--key=", "--key a --per 1h", "--per 1ms", "--key a --tz UTC", "--per 1d --period-start Sat", "--per 1d --period-start 25:00", "--per 24h --tz Local"} {
		w.expect(t, 64, "", strings.Fields("once x "+flags+" -- true")...)
	}
}

func TestPeriodKey(t *testing.T) {
	for _, tt := range []struct {
		now    string
		period time.Duration
		start  string
	}{
		{"2027-01-01T23:59:05Z", 24 * time.Hour, "2027-01-01T00:00:00"},
		{"2027-01-01T23:59:45Z", 24 * time.Hour, "2027-01-02T00:00:00"},
		{"2027-01-02T00:00:15Z", 24 * time.Hour, "2027-01-02T00:00:00"},
		{"2027-03-28T01:30:00+01:00", 24 * time.Hour, "2027-03-28T00:00:00"},
		{"2027-03-29T01:30:00+02:00", 24 * time.Hour, "2027-03-29T00:00:00"}, // the same day in UTC
		{"2027-01-01T12:00:55Z", time.Minute, "2027-01-01T12:01:00"},
		{"2027-01-01T12:01:40Z", time.Minute, "2027-01-01T12:01:00"},
		{"2027-10-31T02:10:00+02:00", time.Hour, "2027-10-31T00:00:00"}, // the local hour repeats
		{"2027-10-31T02:10:00+01:00", time.Hour, "2027-10-31T01:00:00"},
		{"2027-10-31T05:10:00+01:00", 6 * time.Hour, "2027-10-31T00:00:00"},
		{"2027-01-01T12:10:00+05:30", time.Hour, "2027-01-01T06:30:00"},
		{"2027-01-10T12:00:00Z", 168 * time.Hour, "2027-01-04T00:00:00"},
	} {
		now, err := time.Parse(time.RFC3339, tt.now)
		if got := periodKey(now, tt.period, 0); err != nil || got != tt.start+"_"+tt.period.String() {
			t.Errorf("%+v: got %s, %v", tt, got, err)
		}
	}
}

func TestPeriodStart(t *testing.T) {
	now := time.Date(2027, 1, 6, 8, 0, 0, 0, time.FixedZone("", 3600)) // a Wednesday
	for text, want := range map[string]string{
		"20:30": "2027-01-05T20:30:00_24h0m0s", "8:00": "2027-01-06T08:00:00_24h0m0s", "20:01:01": "2027-01-06T02:01:01_6h0m0s",
		"sat 20:30": "2027-01-02T20:30:00_168h0m0s", "Sunday": "2027-01-03T00:00:00_168h0m0s", "15m": "2027-01-06T06:15:00_1h0m0s",
	} {
		var start periodStart
		period, _ := time.ParseDuration(want[strings.Index(want, "_")+1:])
		if err := start.Set(text); err != nil || periodKey(now, period, start.offset) != want {
			t.Errorf("%s: got %s, %v; want %s", text, periodKey(now, period, start.offset), err, want)
		}
	}
}

// TestPeriodTakenLongBefore: a different zone stands in for a later time of the same period.
func TestPeriodTakenLongBefore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	once := func(zone string) []string {
		return strings.Fields("once x --per 100000d --id early --tz " + zone + " -- echo ran")
	}
	w.expect(t, 0, "ran", once("UTC")...)
	if got := w.mustRun(once("UTC")...); got != "" {
		t.Errorf("got %q", got)
	}
	w.expectStderr("A=", 0, "by=early", once("Asia/Tokyo")...)
}

func TestOnceKeeps(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	once := func(flags string) []string { return strings.Fields("once x " + flags + " -- echo ran") }
	w.expect(t, 0, "ran", once("--key a --keep 3d --id first")...)
	w.expectStderr("A=", 0, "by=first", once("--key a --keep 3d")...)
	w.expectStderr("A=", 3, "completed=2", once("--key a --skipped-code 3 --log-level info")...)
	w.expect(t, 0, "ran", once("--key b --keep 1ms")...)
	w.waitFor("the key is forgotten", func() bool { _, out, _ := w.run(once("--key b --keep 1ms")...); return out != "" })
	for _, flags := range []string{"--key a --keep 0", "--key a --keep 600w", "--per 1d --keep 1h"} {
		w.expect(t, 64, "", once(flags)...)
	}
}

func TestRetryWithin(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expect(t, 64, "", strings.Fields("schedule x --rate 1d --retry-within 1h -- true")...)
	p := w.start(strings.Fields("schedule x --rate 1d --attempts 9 --backoff 2h --retry-within 1h -- false")...)
	w.waitFor("it gives up", func() bool { return strings.Contains(p.stderr.String(), "giving up") })
}

func TestCheckpointValues(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, tt := range []struct{ save, want string }{
		{"-1", "0:-1"},
		{"", "64:-1"}, // the input is empty
		{"--page=2 --log-level error", "0:--page=2"},
		{"-h", "0:-h"},
		{"--id me 7", "0:7"},
		{"-- --id", "0:--id"},
		{"''", "0:"},
	} {
		w.expect(t, 0, tt.want, "lock", "x", "--", "sh", "-c", `"$0" checkpoint save `+tt.save+`; echo "$?:$("$0" checkpoint load)"`, binary)
	}
}

func TestCheckpointOfCMD(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.expect(t, 64, "", "checkpoint", "load")
	w.expect(t, 0, "", "lock", "x", "--", binary, "checkpoint", "load")
	w.expect(t, 0, "", "run", "x", "--once", "--", "sh", "-c", `printf 41 | "$0" checkpoint save`, binary)
	w.expect(t, 64, "", "lock", "x", "--", binary, "checkpoint", "save", strings.Repeat("x", 701))
	w.expect(t, 0, "41", "lock", "x", "--", binary, "checkpoint", "load")
	w.expect(t, 64, "", "lock", "x", "--shared", "--", binary, "checkpoint", "load")
	_, old, _ := w.run("lock", "x", "--", "printenv", runner.CheckpointVar)
	w.expect(t, 76, "", "lock", "x", "--", "env", runner.CheckpointVar+"="+strings.TrimSpace(old), binary, "checkpoint", "save", "stale")
}

// TestScheduleResumesAfterDeployment: the next leader repeats the tick, from the checkpoint.
func TestScheduleResumesAfterDeployment(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	args := []string{"schedule", "x", "--rate", "24h", "--attempts", "3", "--backoff", "1ms", "--", "sh", "-c",
		`trap 'exit 0' TERM; at=$("$0" checkpoint load); "$0" checkpoint save half
		echo "$SIMBA_FIRST_TICK"; echo "$SIMBA_TICK"; echo "$SIMBA_ATTEMPT:$at"; while :; do sleep 0.1; done`, binary}
	first := w.start(args...)
	tick := first.line()
	if _, err := time.Parse(time.RFC3339, tick); err != nil {
		t.Error(err)
	}
	first.expectLine(tick)
	first.expectLine("1:")
	first.signal(syscall.SIGTERM)
	first.expectExit(143)
	second := w.start(args...)
	second.expectLine(tick)
	second.expectLine(tick)
	second.expectLine("2:half")
}

func TestScheduleGivesUpAfterTimeouts(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := w.start("schedule", "x", "--rate", "24h", "--attempts", "2", "--backoff", "1ms", "--run-timeout", "50ms", "--", "sleep", "600")
	w.waitFor("it gives up", func() bool { return strings.Contains(p.stderr.String(), "giving up") })
	if stderr := p.stderr.String(); strings.Count(stderr, "took longer than 50ms") != 2 {
		t.Errorf("stderr: %q", stderr)
	}
}

func TestCheckpointOfAnUnusedName(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.start("lock", "held", "--", "sh", "-c", exitsOnInput).beginToken() // also creates the store
	save := strings.Fields("checkpoint save --name order:3 7")
	w.expectStderr("A=", 0, "check the name", save...)
	w.expectStderr("A=", 0, "", save...)
}

func TestOperatorFindsTheKeyOfAPeriod(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	once := strings.Fields("once x --per 100000d --tz UTC -- printenv SIMBA_KEY")
	key := strings.TrimSpace(w.mustRun(once...))
	if got := w.mustRun("jobs", "x"); !strings.Contains(got, "--per: "+key) {
		t.Errorf("got %q, want the key %q", got, key)
	}
	w.expectStderr("A=", 66, key, strings.Fields("jobs forget x --key today --yes")...)
	w.mustRun("jobs", "forget", "x", "--key", key, "--yes")
	w.expect(t, 0, key, once...)
}
