package processes_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

func partitionsPath(dir string) string { return filepath.Join(dir, "partitions") }

// isCounted reports whether a message is one of the calls that a member counts.
func isCounted(msg actor.Message) bool {
	switch msg.(type) {
	case *backend.RenewRequest, *backend.AcquireRequest, *backend.ReleaseRequest, *backend.InspectRequest,
		*backend.NoteRequest:
		return true
	}
	return false
}

// runMember shares partitions with the other processes. Each task writes its begin and its end to a journal. For each
// line of input, the process prints how many resources it uses. It closes its client when its input ends.
func runMember(dir, lease, url, partitions string) error {
	duration, err := time.ParseDuration(lease)
	if err != nil {
		return err
	}
	count, err := strconv.Atoi(partitions)
	if err != nil {
		return err
	}
	ctx := context.Background()
	store, err := registry.Open(ctx, url)
	if err != nil {
		return err
	}
	var calls atomic.Int64
	counted := struct {
		backend.Store
		backend.NoteStore // spares the client a call that asks whether the store keeps notes
	}{teststore.Count(store, &calls, isCounted), store.(backend.NoteStore)}
	client, err := simba.Open(ctx, counted, simba.WithLease(duration))
	if err != nil {
		return err
	}
	journal, err := os.OpenFile(partitionsPath(dir), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	group, err := client.Share("jobs", count, func(ctx context.Context, partition int, t *simba.Term) error {
		if _, err := fmt.Fprintf(journal, "begin %d %d\n", partition, os.Getpid()); err != nil {
			return err
		}
		<-ctx.Done()
		time.Sleep(random.Duration(20 * time.Millisecond)) // the time that a task takes to return
		_, err := fmt.Fprintf(journal, "end %d %d\n", partition, os.Getpid())
		return err
	})
	if err != nil {
		return err
	}
	for group.Snapshot().State != simba.GroupJoined {
		time.Sleep(time.Millisecond)
	}
	fmt.Println("joined")
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		fmt.Printf("usage %d calls, %d goroutines, %d KB of heap and stacks, %d partitions\n",
			calls.Load(), runtime.NumGoroutine(), (m.HeapAlloc+m.StackInuse)>>10, len(group.Snapshot().Owned))
	}
	return client.Close(ctx)
}
