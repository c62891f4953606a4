package main

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

var restartStores = flag.String("restart.stores", "redis,postgres,mysql", "the stores of TestConsumerOutlastsRestarts")

// A consumer that saves each offset keeps its terms while the server shuts down, and then crashes.
func TestConsumerOutlastsRestarts(t *testing.T) {
	testtier.Long(t)
	for name := range strings.SplitSeq(*restartStores, ",") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, err := stores[name](t.Context())
			servers.Check(t, err)
			t.Cleanup(func() { s.stop() })
			if s.prepare == nil { // or it would withhold leases at first
				servers.Check(t, migrateURL(t.Context(), s.url))
			} else {
				servers.Check(t, s.prepare(t.Context()))
			}
			c := startOffsetConsumer(t, name, s.url)
			c.awaitProgress(t)
			for _, isGraceful := range []bool{true, false} {
				if isGraceful {
					beginShutdown(t, name, s.server)
				}
				s.server.Kill()
				time.Sleep(time.Second)
				servers.Check(t, s.server.Start(t.Context()))
				c.awaitProgress(t)
			}
		})
	}
}

// beginShutdown gives a server the time to end its connections with a message.
func beginShutdown(t *testing.T, name string, s server) {
	running, ok := s.(*servers.Server)
	if !ok {
		return // it runs in this process
	}
	signal := syscall.SIGTERM
	if name == "postgres" {
		signal = syscall.SIGINT // its fast shutdown
	}
	process, err := os.FindProcess(running.Pid())
	servers.Check(t, err)
	servers.Check(t, process.Signal(signal))
	time.Sleep(time.Second)
}

// An offsetConsumer counts upwards in the checkpoint of each partition.
type offsetConsumer struct {
	saved  [16]atomic.Int64
	failed context.Context // its cause is the first result of a task
}

func startOffsetConsumer(t *testing.T, name, url string) *offsetConsumer {
	store, closeStore, err := openStore(t.Context(), name, url)
	servers.Check(t, err)
	t.Cleanup(func() { closeStore() })
	// The lease is long, because a server starts slowly on a busy machine.
	client, err := simba.Open(t.Context(), store, simba.WithLease(3*time.Minute), simba.WithLogger(slog.New(slog.DiscardHandler)))
	servers.Check(t, err)
	t.Cleanup(func() { client.Close(t.Context()) })

	failed, fail := context.WithCancelCause(context.Background())
	c := &offsetConsumer{failed: failed}
	_, err = client.Share("orders", len(c.saved), func(ctx context.Context, partition int, term *simba.Term) error {
		err := countUp(ctx, term, &c.saved[partition])
		fail(err)
		return err
	})
	servers.Check(t, err)
	return c
}

func countUp(ctx context.Context, term *simba.Term, saved *atomic.Int64) error {
	for ctx.Err() == nil {
		next := strconv.FormatInt(saved.Load()+1, 10)
		if err := term.SaveCheckpoint(ctx, []byte(next)); err != nil {
			return err
		}
		if got, err := term.LoadCheckpoint(ctx); string(got) != next {
			return fmt.Errorf("loaded %q and the error %v, want %s", got, err, next)
		}
		saved.Add(1)
		time.Sleep(10 * time.Millisecond)
	}
	return context.Cause(ctx)
}

func (c *offsetConsumer) awaitProgress(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(c.failed, 2*time.Minute)
	defer cancel()
	for i := range c.saved {
		for want := c.saved[i].Load() + 2; c.saved[i].Load() < want && ctx.Err() == nil; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	if err := context.Cause(ctx); err != nil {
		t.Fatal("the consumer has stopped: ", err)
	}
}
