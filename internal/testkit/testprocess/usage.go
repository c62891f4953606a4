package testprocess

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Usage returns the time of CPU and the bytes of memory of a process with its children. It reads
// Linux's /proc.
func Usage(parent int) (allCPU time.Duration, allMemory float64, err error) {
	pids, err := withChildren(parent)
	if err != nil {
		return 0, 0, err
	}
	for i, pid := range pids {
		cpu, err1 := cpuTime(pid, i == 0)
		memory, err2 := MemoryOf(pid)
		if err := errors.Join(err1, err2); err != nil {
			if i > 0 {
				continue // a connection was closed
			}
			return 0, 0, err
		}
		allCPU += cpu
		allMemory += memory
	}
	return allCPU, allMemory, nil
}

// withChildren returns the ids of a process and its children. PostgreSQL has one for each connection.
func withChildren(parent int) ([]string, error) {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", parent))
	return append([]string{strconv.Itoa(parent)}, strings.Fields(string(children))...), err
}

// WakeUps returns how often the threads of a process and its children have gone to sleep by
// themselves. Threads that have ended do not count. It reads Linux's /proc.
func WakeUps(parent int) (count int64, err error) {
	pids, err := withChildren(parent)
	if err != nil {
		return 0, err
	}
	for _, pid := range pids {
		threads, _ := filepath.Glob("/proc/" + pid + "/task/*/status") // fails only for a bad pattern
		for _, path := range threads {
			status, err := os.ReadFile(path)
			if err != nil {
				continue // the thread has ended
			}
			_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
			var sleeps int64
			if _, err := fmt.Sscan(rest, &sleeps); err != nil {
				return 0, fmt.Errorf("unexpected text in %s: %w", path, err)
			}
			count += sleeps
		}
	}
	return count, nil
}

// ticksPerSecond is the unit of the times in /proc, on all common systems.
const ticksPerSecond = 100

// cpuTime returns for how long a process has computed, if wanted with its children that have ended.
func cpuTime(pid string, withEnded bool) (time.Duration, error) {
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(stat), ") ") // the name of the program may contain anything
	fields := strings.Fields(rest)
	if len(fields) < 15 {
		return 0, fmt.Errorf("unexpected text in /proc: %q", stat)
	}
	times := fields[11:13]
	if withEnded {
		times = fields[11:15]
	}
	var ticks time.Duration
	for _, field := range times {
		n, err := strconv.Atoi(field)
		if err != nil {
			return 0, err
		}
		ticks += time.Duration(n)
	}
	return ticks * time.Second / ticksPerSecond, nil
}

// MemoryOf returns the bytes of memory of a process. Processes that share memory have a part of it each.
func MemoryOf(pid string) (float64, error) {
	rollup, err := os.ReadFile("/proc/" + pid + "/smaps_rollup")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(rollup), "\nPss:")
	kilobytes, _, _ := strings.Cut(rest, "kB")
	n, err := strconv.ParseFloat(strings.TrimSpace(kilobytes), 64)
	return n * 1024, err
}
