//go:build unix

package runner

import (
	"bufio"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/relay"
)

// A save that waits would use up the grace period, and CMD would be killed before its cleanup.
func TestSaveWaitsForTheStoreOnlyUntilCMDIsStopped(t *testing.T) {
	e := newHarness(t)
	stdout := bufio.NewReader(e.pipeStdout())
	script := `trap 'echo stopping' TERM; echo "$` + CheckpointVar + `"; while :; do sleep 1 & wait; done`
	r, term := e.start([]string{"sh", "-c", script}, simba.WithLease(time.Hour))
	r.Grace = time.Minute
	ctx, handOver := context.WithCancel(t.Context())
	ended := make(chan Outcome)
	go func() { ended <- r.Run(ctx, term) }()
	defer func() {
		e.kill()
		<-ended
	}()

	address := strings.TrimSpace(must(stdout.ReadString('\n')))
	saveDuringARestart := func(value string) int {
		e.refusesOnce.Store(true)
		answer, _, err := relay.Call[CheckpointAnswer](t.Context(), address, CheckpointRequest{Save: true, Value: []byte(value)})
		return must(answer, err).Code
	}
	expectEqual(t, "while CMD works", saveDuringARestart("1"), 0)
	handOver()
	expectEqual(t, "the next line", must(stdout.ReadString('\n')), "stopping\n")
	expectEqual(t, "after SIGTERM", saveDuringARestart("2"), exit.Unavailable)
}
