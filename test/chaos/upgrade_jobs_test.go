package main

import (
	"fmt"
	"os"
	"strings"
)

// jobLine is a line of the file to which all workers append what their jobs do.
type jobLine struct {
	pid        int
	kind, what string
	number     int64
}

func (u *upgrade) readJobs() (lines []jobLine) {
	text, err := os.ReadFile(u.ticks + upgradeJobsSuffix)
	if !os.IsNotExist(err) {
		u.must(err)
	}
	for line := range strings.Lines(string(text)) {
		var l jobLine
		if _, err := fmt.Sscanf(line, "%d %s %s %d\n", &l.pid, &l.kind, &l.what, &l.number); err == nil && strings.HasSuffix(line, "\n") {
			lines = append(lines, l)
		}
	}
	return lines
}

// missingJobs returns the kinds of jobs that a process has not done since a number of lines.
func (u *upgrade) missingJobs(p *process, since int) (missing []string) {
	done := make(map[string]bool)
	for _, l := range u.readJobs()[since:] {
		done[l.kind] = done[l.kind] || l.pid == p.Pid() && (l.what == "done" || l.kind == "retry")
	}
	kinds := []string{"key", "kept", "checkpoint", "retry"}
	if u.name == upgradeBasicStore {
		kinds = append(kinds, "basic")
	}
	for _, kind := range kinds {
		if !done[kind] {
			missing = append(missing, kind)
		}
	}
	return missing
}

// checkJobs checks that no confirmed key runs again, no checkpoint goes back, and each tick of the
// schedule with retries succeeds before the next one begins.
func (u *upgrade) checkJobs() {
	complete := make(map[jobLine]bool)
	var saved, tick int64
	succeeded := true
	for _, l := range u.readJobs() {
		switch key := (jobLine{kind: l.kind, number: l.number}); {
		case l.kind == "retry":
			if l.number != tick && !succeeded {
				u.t.Errorf("the tick %d runs, but %d has not succeeded", l.number, tick)
			}
			succeeded, tick = l.what == "done" || succeeded && l.number == tick, l.number
		case l.kind == "checkpoint" && l.what == "done":
			saved = max(saved, l.number)
		case l.kind == "checkpoint" && l.number < saved:
			u.t.Errorf("process %d loads the checkpoint %d after %d was confirmed", l.pid, l.number, saved)
		case l.what == "done":
			complete[key] = true
		case complete[key]:
			u.t.Errorf("process %d runs %s %d after it was confirmed", l.pid, l.kind, l.number)
		}
	}
	u.t.Logf("%d keys and %d checkpoints without a repetition", len(complete), saved)
}
