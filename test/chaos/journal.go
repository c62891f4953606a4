package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
)

// term is a time during which a process certainly had a valid term, by the clock that all processes of the machine share.
type term struct {
	name  string
	token uint64
	// asked is when the process began to hold the term. first and last are the times just before the first and the last call of Valid
	// that returned true. A term never becomes valid again, so it was valid at every instant from first to last.
	asked, first, last actor.Instant
	// ended is when a call of Valid had returned false. It is 0 if there was none: the process has released the lease, or has ended.
	ended actor.Instant
}

// journal records the terms of one process in a file. Each term has a line of fixed length, which is written again whenever the
// process has seen that the term is still valid. So the file is complete even if the process is killed.
type journal struct {
	file *os.File

	mu    sync.Mutex
	lines int64
}

const (
	lineFormat = "%-16s %20d %20d %20d %20d %20d\n"
	lineLength = 16 + 5*21 + 1
)

func openJournal(path string) (*journal, error) {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	return &journal{file: file}, nil
}

// add appends a line, and returns its number. It writes under the lock, so that the file never has a gap.
func (j *journal) add(t term) (line int64, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	line = j.lines
	j.lines++
	return line, j.write(line, t)
}

func (j *journal) write(line int64, t term) error {
	_, err := j.file.WriteAt(fmt.Appendf(nil, lineFormat, t.name, t.token, t.asked, t.first, t.last, t.ended), line*lineLength)
	return err
}

// lateReaction outlasts the deadline of an ordinary handover. A partition that moves to even the load
// waits for it.
const lateReaction = 15 * time.Second

// hold records a term while it is valid, for the given time, or until ctx is done. One call in ten ignores ctx for lateReaction.
func (j *journal) hold(ctx context.Context, t *simba.Term, duration time.Duration) error {
	var clock actor.SystemClock
	entry := term{name: t.Name(), token: t.Token(), asked: clock.Now()}
	line, err := j.add(entry)
	if err != nil {
		return err
	}
	ignoresContext := random.IntN(10) == 0
	for end := entry.asked.Add(duration); ; {
		called := clock.Now()
		valid := t.Valid()
		if valid {
			entry.first, entry.last = cmp.Or(entry.first, called), called
		} else {
			entry.ended = clock.Now()
		}
		if err := j.write(line, entry); err != nil {
			return err
		}
		if ctx.Err() != nil {
			end = min(end, called.Add(lateReaction))
		}
		if !valid || !entry.last.Before(end) || ctx.Err() != nil && !ignoresContext {
			return nil
		}
		// An overlap is most likely at the deadline, so the process looks more often before it.
		time.Sleep(min(max(t.Remaining()/4, time.Millisecond), 10*time.Millisecond, end.Sub(called)))
	}
}

// readJournals returns the terms of all processes. The name of a journal is a number.
func readJournals(dir string) (history []term, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "[0-9]*"))
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		terms, failed := readJournal(path, 0)
		history, err = append(history, terms...), errors.Join(err, failed)
	}
	return history, err
}

// readJournal returns the terms that were added since the journal had the given size.
func readJournal(path string, size int64) (terms []term, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.NewSectionReader(file, size-size%lineLength, math.MaxInt64))
	if err != nil {
		return nil, err
	}
	for ; len(text) >= lineLength; text = text[lineLength:] { // the process may be writing the rest
		line, t := string(text[:lineLength]), term{}
		if _, err := fmt.Sscan(line, &t.name, &t.token, &t.asked, &t.first, &t.last, &t.ended); err != nil {
			return nil, fmt.Errorf("%s: invalid line %q: %w", path, line, err)
		}
		if t.first != 0 { // otherwise it was over before the process looked
			terms = append(terms, t)
		}
	}
	return terms, nil
}
