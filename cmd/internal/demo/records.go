package demo

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

// The kinds of records that a leader writes.
const (
	recordBegin = "begin"
	recordWork  = "work"
	recordEnd   = "end"

	recordFormat = "%s %v %s\n" // kind, token, node
)

// leaderCheck checks the records of all leaders. They come from one pipe, so no clock is needed to order them.
type leaderCheck struct {
	node    string // the newest leader
	token   uint64
	written int  // the number of its records
	ended   bool // it has written recordEnd
	orderly bool // the leader before it had written recordEnd, which a killed one cannot
	records int  // of all leaders
	tokens  []uint64
}

// add returns an error if two processes lead at the same time.
func (c *leaderCheck) add(line string) error {
	var kind, node string
	var token uint64
	if _, err := fmt.Sscanf(line, strings.TrimSpace(recordFormat), &kind, &token, &node); err != nil {
		return fmt.Errorf("invalid record %q: %w", line, err)
	}
	switch {
	case kind == recordBegin && token <= c.token:
		return fmt.Errorf("tokens must grow, but %s leads with token %d after %s with token %d", node, token, c.node, c.token)
	case kind == recordBegin:
		*c = leaderCheck{node: node, token: token, orderly: c.ended, records: c.records, tokens: append(c.tokens, token)}
	case token != c.token:
		return fmt.Errorf("two leaders at once: %s wrote with token %d after %s had begun with token %d", node, token, c.node, c.token)
	case c.ended:
		return fmt.Errorf("%s wrote with token %d after it had ended its work", node, token)
	}
	c.ended = kind == recordEnd
	c.written++
	c.records++
	return nil
}

// Work writes the records of a leader to the standard output, until ctx is done.
func Work(ctx context.Context, node string) error {
	write := func(kind string) error { // in one system call, so that records do not mix
		_, err := fmt.Printf(recordFormat, kind, os.Getenv("SIMBA_TOKEN"), node)
		return err
	}
	err := write(recordBegin)
	for err == nil {
		select {
		case <-ctx.Done():
			return write(recordEnd)
		case <-time.After(10 * time.Millisecond):
			err = write(recordWork)
		}
	}
	return err
}
