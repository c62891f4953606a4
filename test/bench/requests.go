package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// requestClients is the number of replicas among which the requests are spread.
const requestClients = 12

// The names of what is measured in turns with the default form of a semaphore.
const (
	unorderedForm = "unordered"
	ownLock       = "own lock"   // each request takes a different lock instead of a free permit
	sortedSet     = "sorted set" // of Redis
)

// requests describes calls that arrive at a fixed rate, whether or not the earlier ones have ended.
// The command in the folder service makes them, so that each version of Simba runs the same code.
type requests struct {
	kind string        // what a request takes; see that command
	rate int           // requests a second
	work time.Duration // for which a request holds it
}

func (r requests) measurement() measurement {
	m := measurement{run: r.run, requests: true, clients: requestClients, rounds: 3}
	switch r.kind {
	case "permits":
		m.permits, m.variants = true, []library{{name: unorderedForm}, {name: ownLock}}
	case "full", "overloaded":
		m.variants = []library{{name: unorderedForm}}
	}
	return m
}

func (r requests) run(ctx context.Context, c config, s *store, l library) (figures, error) {
	kind, program := r.kind, c.program(l.name)
	switch l.name {
	case sortedSet:
		kind = "sortedset"
	case ownLock:
		kind = "locks"
	}
	ctx, cancel := context.WithTimeout(ctx, 4*c.turn+c.deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "-url", servers.StoreURL(s.server.URL), "-kind", kind,
		"-clients", fmt.Sprint(requestClients), "-rate", fmt.Sprint(r.rate), "-work", r.work.String(),
		"-warm-up", c.turn.String(), "-time", (3 * c.turn).String(), fmt.Sprint("-unordered=", l.name == unorderedForm))
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil && ctx.Err() == context.DeadlineExceeded {
		return nil, hangError("a request")
	}
	if err != nil {
		return nil, err
	}
	var waits []time.Duration
	if err := json.Unmarshal(out, &waits); err != nil {
		return nil, err
	}
	slices.Sort(waits)
	f := figures{perLock: milliseconds(waits[len(waits)/2])}
	f.setP99(waits)
	return f, nil
}
