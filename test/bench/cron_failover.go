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

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

const (
	failoverRounds = 9
	failoverPeriod = 6 * time.Second // simba has its first half, and the bare loop its second
)

// failoverCommand records the time of its start, and then stays for the measurement of memory.
func failoverCommand(line int) string {
	return fmt.Sprintf("echo $EPOCHREALTIME >> starts; read -t 2 line%d <> idle; true", line)
}

// cronFailover lets simba cron --failover and a bare loop start the same shells in turns.
func cronFailover(ctx context.Context, c config, s *store, dir string, f figures) error {
	text := fmt.Sprintf("SHELL=/bin/bash\nHOME=%s\n", dir)
	for i := range cronLines {
		text += fmt.Sprintf("@every %v %s\n", failoverPeriod, failoverCommand(i))
	}
	path := filepath.Join(dir, "crontab")
	err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(path, []byte(text), 0o600),
		exec.Command("mkfifo", filepath.Join(dir, "idle")).Run())
	if err != nil {
		return err
	}
	cmd := exec.Command(c.simba, "cron", path, "--failover", "--name", "failover", "--tz", "UTC", "--log-level", "error")
	cmd.Env, cmd.Stderr = append(os.Environ(), "SIMBA_STORE="+s.sharedURL()), os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	defer cmd.Wait()
	defer cmd.Process.Signal(syscall.SIGTERM)

	var simba, bare []float64
	tick := time.Now().Truncate(failoverPeriod).Add(2 * failoverPeriod)
	for range failoverRounds {
		sleep(ctx, time.Until(tick.Add(failoverPeriod/4)))
		shared, resident, err1 := memoryWithHelpers(cmd.Process.Pid)
		f["failover: MB"] = max(f["failover: MB"], shared/1e6)
		f["failover: MB resident"] = max(f["failover: MB resident"], resident/1e6)
		sleep(ctx, time.Until(tick.Add(failoverPeriod/2)))
		late, err2 := lastStart(dir, tick)
		bareLate, err3 := bareLoop(dir)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		simba, bare, tick = append(simba, late), append(bare, bareLate), tick.Add(failoverPeriod)
	}
	slices.Sort(simba)
	slices.Sort(bare)
	f["failover: ms to last start"], f["bare loop: ms to last start"] = simba[failoverRounds/2], bare[failoverRounds/2]
	f["failover / bare loop"] = simba[failoverRounds/2] / bare[failoverRounds/2]
	return nil
}

// bareLoop starts the shells without pipes, and returns the delay of the last one in ms.
func bareLoop(dir string) (float64, error) {
	start := time.Now()
	var shells []*exec.Cmd
	var err error
	for i := range cronLines {
		shell := exec.Command("/bin/bash", "-c", failoverCommand(i))
		shell.Dir, shell.Env = dir, []string{"HOME=" + dir, "SHELL=/bin/bash", "PATH=/usr/bin:/bin"}
		shells, err = append(shells, shell), errors.Join(err, shell.Start())
	}
	for _, shell := range shells {
		err = errors.Join(err, shell.Wait())
	}
	if err != nil {
		return 0, err
	}
	return lastStart(dir, start)
}

// lastStart returns how many ms after from the last shell has started.
func lastStart(dir string, from time.Time) (float64, error) {
	starts, err := os.ReadFile(filepath.Join(dir, "starts"))
	if err != nil {
		return 0, err
	}
	var delays []float64
	for _, text := range strings.Fields(string(starts)) {
		start, _ := strconv.ParseFloat(text, 64) // the count below notices an error
		if delay := start*1e3 - float64(from.UnixMicro())/1e3; delay > 0 {
			delays = append(delays, delay)
		}
	}
	if len(delays) != cronLines {
		return 0, fmt.Errorf("%d shells have started, want %d", len(delays), cronLines)
	}
	return slices.Max(delays), nil
}

// memoryWithHelpers returns the bytes of a process and its children, except for shells. resident
// counts the pages that they share once for each of them.
func memoryWithHelpers(pid int) (shared, resident float64, err error) {
	for _, id := range append(childrenOf(pid), strconv.Itoa(pid)) {
		if name, _ := os.ReadFile("/proc/" + id + "/comm"); string(name) == "bash\n" {
			continue
		}
		pss, err1 := testprocess.MemoryOf(id)
		rss, err2 := residentMemoryOf(id)
		shared, resident, err = shared+pss, resident+rss, errors.Join(err, err1, err2)
	}
	return shared, resident, err
}
