package main

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/simba-go/simba/actor"
)

// call is a call that has read or written a job record, or an event that may have lost records.
type call struct {
	kind callKind
	// record names a checkpoint or a key. It is empty for an event.
	record string
	// value grows with each write of a record, and is 0 before the first one. A completed key has 1.
	value int64
	token uint64 // of the term, for a checkpoint
	// begun is just before the call, and ended just after it. ended is 0 if the outcome is unknown.
	begun, ended actor.Instant
}

type callKind string

const (
	readCall  callKind = "read"
	writeCall callKind = "write"

	backupEvent  callKind = "backup"  // a backup began
	restoreEvent callKind = "restore" // the writes since the latest backup may be lost
	lossEvent    callKind = "loss"    // all earlier writes may be lost
)

func (c call) confirmed() bool { return c.kind == writeCall && c.ended != 0 }

func now() actor.Instant { return actor.SystemClock{}.Now() }

// callLog is a file to which all processes of a run append their calls. A write has one line before
// it begins and one after its confirmation, so the file is complete even if the process is killed.
type callLog struct{ file *os.File }

const callFormat = "%s %q %d %d %d %d\n"

// openCallLog opens the log in the folder of the journals.
func openCallLog(dir string) (*callLog, error) {
	file, err := os.OpenFile(filepath.Join(dir, "calls"), os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	return &callLog{file}, nil
}

// add appends a call. It panics if it cannot, because a history with a gap proves nothing.
func (l *callLog) add(c call) {
	if _, err := fmt.Fprintf(l.file, callFormat, c.kind, c.record, c.value, c.token, c.begun, c.ended); err != nil {
		panic(err)
	}
}

// beginWrite adds a write whose outcome is unknown until confirm is called.
func (l *callLog) beginWrite(record string, value int64, token uint64) (confirm func()) {
	c := call{kind: writeCall, record: record, value: value, token: token, begun: now()}
	l.add(c)
	return func() {
		c.ended = now()
		l.add(c)
	}
}

// during adds an event that lasts as long as f runs.
func (l *callLog) during(event callKind, f func() error) error {
	begun := now()
	defer func() { l.add(call{kind: event, begun: begun, ended: now()}) }()
	return f()
}

func (l *callLog) size() (int64, error) {
	info, err := l.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// read returns the calls that were added since the log had the given size.
func (l *callLog) read(size int64) (calls []call, err error) {
	start := max(size-1, 0) // includes the end of the line before
	data, err := io.ReadAll(io.NewSectionReader(l.file, start, math.MaxInt64-start))
	if err != nil {
		return nil, err
	}
	text := string(data)
	if size > 0 {
		_, text, _ = strings.Cut(text, "\n")
	}
	unknown := make(map[call]int) // indexes in calls
	for line := range strings.Lines(text) {
		if !strings.HasSuffix(line, "\n") { // a process is writing the rest
			break
		}
		var c call
		if _, err := fmt.Sscanf(line, callFormat, &c.kind, &c.record, &c.value, &c.token, &c.begun, &c.ended); err != nil {
			return nil, fmt.Errorf("%s: invalid line %q: %w", l.file.Name(), line, err)
		}
		begun := c
		begun.ended = 0
		if i, ok := unknown[begun]; ok {
			calls[i] = c
			continue
		}
		if c.ended == 0 {
			unknown[c] = len(calls)
		}
		calls = append(calls, c)
	}
	return calls, nil
}
