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

// sortedSet is the name of the semaphore in a sorted set of Redis.
const sortedSet = "sorted set"

// requests describes calls that arrive at a fixed rate, whether or not the earlier ones have ended.
// The command in the folder service makes them, so that each version of Simba runs the same code.
type requests struct {
	kind string        // what a request takes; see that command
	rate int           // requests a second
	work time.Duration // for which a request holds it
}

func (r requests) measurement() measurement {
	return measurement{run: r.run, requests: true, permits: r.kind == "permits", clients: requestClients, rounds: 3}
}

func (r requests) run(ctx context.Context, c config, s *store, l library) (figures, error) {
	kind, program := r.kind, c.program(l.name)
	if l.name == sortedSet {
		kind = "sortedset"
	}
	ctx, cancel := context.WithTimeout(ctx, 4*c.turn+c.deadline)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "-url", servers.StoreURL(s.server.URL), "-kind", kind,
		"-clients", fmt.Sprint(requestClients), "-rate", fmt.Sprint(r.rate), "-work", r.work.String(),
		"-warm-up", c.turn.String(), "-time", (3 * c.turn).String())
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
