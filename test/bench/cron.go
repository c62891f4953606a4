package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The lines are due at different times ("apart") and at the same time ("together"), and the
// processes are then idle. Before that, one process with --failover and a bare loop start the same
// 100 shells in turns.

const (
	cronLines     = 100
	cronProcesses = 3
)

// cron measures simba cron: how late its runs start, and what its processes use between runs. It
// needs Linux and bash.
func cron(ctx context.Context, c config, s *store, _ library) (f figures, err error) {
	if c.simba == "" {
		return nil, errors.New("give the path of the command with -simba")
	}
	dir, err := os.MkdirTemp("", "simba-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	f = figures{}
	if err := cronFailover(ctx, c, s, filepath.Join(dir, "failover"), f); err != nil {
		return nil, err
	}
	tab := crontab{dir}
	idle := func(int) string { return "@yearly" }
	connectionsBefore, err := connectionsTo(s.server.Addr)
	if err := errors.Join(err, tab.write(idle)); err != nil {
		return nil, err
	}
	var pids []int
	for range cronProcesses {
		cmd := exec.Command(c.simba, "cron", tab.path(), "--name", "cron", "--tz", "UTC", "--log-level", "error")
		cmd.Env, cmd.Stderr = append(os.Environ(), "SIMBA_STORE="+s.sharedURL()), os.Stderr
		if err := cmd.Start(); err != nil {
			return nil, err
		}
		defer cmd.Wait()
		defer cmd.Process.Signal(syscall.SIGTERM)
		pids = append(pids, cmd.Process.Pid)
	}
	sleep(ctx, c.observe) // the jobs spread

	for _, phase := range []struct {
		name  string
		times func(line int) string
	}{
		{"apart", func(line int) string { return fmt.Sprintf("@every %dms", 10_000+37*line) }},
		{"together", func(int) string { return "@every 10s" }},
	} {
		delays, err := tab.measure(ctx, phase.times, 2*c.observe)
		if err != nil {
			return nil, err
		}
		f["ms late "+phase.name] = delays[len(delays)/2]
		f["ms late "+phase.name+", p99"] = delays[len(delays)*99/100]
	}

	if err := tab.write(idle); err != nil {
		return nil, err
	}
	sleep(ctx, c.observe)
	connections, err := connectionsTo(s.server.Addr)
	f["idle connections"] = connections - connectionsBefore
	return f, errors.Join(err, noteIdleProcesses(f, pids))
}

// A crontab has lines that append their tick and the time of their start to a file.
type crontab struct{ dir string }

func (t crontab) path() string { return filepath.Join(t.dir, "crontab") }

func (t crontab) write(times func(line int) string) error {
	text := fmt.Sprintf("SHELL=/bin/bash\nHOME=%s\n", t.dir)
	for i := range cronLines {
		text += fmt.Sprintf("%s echo $SIMBA_TICK $EPOCHREALTIME %d >> starts\n", times(i), i)
	}
	return os.WriteFile(t.path(), []byte(text), 0o600)
}

// measure lets the lines run at these times, and returns the sorted delays of their starts in ms.
func (t crontab) measure(ctx context.Context, times func(int) string, d time.Duration) (delays []float64, err error) {
	if err := t.write(times); err != nil {
		return nil, err
	}
	const reload = 5 * time.Second
	from := time.Now().Add(reload)
	sleep(ctx, reload+d)
	starts, err := os.ReadFile(filepath.Join(t.dir, "starts"))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(starts)) {
		var tickText string
		var start float64
		_, err1 := fmt.Sscan(line, &tickText, &start)
		tick, err2 := time.Parse(time.RFC3339Nano, tickText)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		if tick.After(from) {
			delays = append(delays, start*1e3-float64(tick.UnixMicro())/1e3)
		}
	}
	if len(delays) == 0 {
		return nil, errors.New("no job has run")
	}
	slices.Sort(delays)
	return delays, nil
}

// noteIdleProcesses adds the number of processes with their children, and their largest memory.
func noteIdleProcesses(f figures, pids []int) error {
	for _, pid := range pids {
		f["idle processes"] += float64(1 + len(childrenOf(pid)))
		// Not testprocess.MemoryOf: on separate machines, the processes would share no pages.
		resident, err := residentMemoryOf(strconv.Itoa(pid))
		if err != nil {
			return err
		}
		f["MB/process"] = max(f["MB/process"], resident/1e6)
	}
	return nil
}

func childrenOf(pid int) (ids []string) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		ids = append(ids, strings.Fields(string(children))...)
	}
	return ids
}

// residentMemoryOf returns the resident set of a process in bytes.
func residentMemoryOf(pid string) (float64, error) {
	status, err1 := os.ReadFile("/proc/" + pid + "/status")
	_, rest, _ := strings.Cut(string(status), "\nVmRSS:")
	text, _, _ := strings.Cut(rest, "kB")
	kilobytes, err2 := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return kilobytes * 1024, errors.Join(err1, err2)
}
