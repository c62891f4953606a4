package connections

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	m.Run()
}

// A fleet has replicas that follow feeds. Its test fails if a feed has two connections.
type fleet struct {
	t        *testing.T
	cluster  *simbatest.Cluster
	replicas []*simbatest.Process
	bad      func() error // follows the feed "bad"

	mu      sync.Mutex
	feeds   []string
	listErr error
	open    map[string]int // the replica of each connected feed
	dials   int
}

// feedNames returns the feeds with the numbers from first to last.
func feedNames(first, last int) (names []string) {
	for i := first; i <= last; i++ {
		names = append(names, fmt.Sprintf("feed-%03d", i))
	}
	return names
}

// startFleet returns three replicas that have shared the partitions, with an empty list.
func startFleet(t *testing.T, bad func() error) *fleet {
	f := &fleet{t: t, cluster: simbatest.New(t), bad: bad, open: map[string]int{}}
	for range 3 {
		f.add()
	}
	time.Sleep(30 * time.Second)
	return f
}

func (f *fleet) add() {
	replica := len(f.replicas)
	p := f.cluster.Start(fmt.Sprint(replica), simba.WithLogger(slog.Default()))
	f.replicas = append(f.replicas, p)
	follow := func(ctx context.Context, feed string, _ *simba.Term) error { return f.follow(ctx, feed, replica) }
	if _, err := shareFeeds(p.Client, f.list, follow); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) list(context.Context) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.feeds, f.listErr
}

// setList changes the result of list, and waits until the replicas have followed.
func (f *fleet) setList(feeds []string, err error) {
	f.mu.Lock()
	f.feeds, f.listErr = feeds, err
	f.mu.Unlock()
	time.Sleep(13 * time.Second)
}

// follow keeps a connection that takes 2 s to close.
func (f *fleet) follow(ctx context.Context, feed string, replica int) error {
	if feed == "bad" {
		return f.bad()
	}
	f.mu.Lock()
	if other, ok := f.open[feed]; ok {
		f.t.Errorf("%s has connections from the replicas %d and %d", feed, other, replica)
	}
	f.open[feed] = replica
	f.dials++
	f.mu.Unlock()

	<-ctx.Done()
	time.Sleep(2 * time.Second)

	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.open, feed)
	return ctx.Err()
}

// wantSpread checks that exactly these feeds are connected, and that no replica has half of them.
func (f *fleet) wantSpread(feeds []string) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := slices.Sorted(maps.Keys(f.open)); !slices.Equal(got, feeds) {
		f.t.Errorf("got connections for %v, want %v", got, feeds)
	}
	counts := make([]int, len(f.replicas))
	for _, replica := range f.open {
		counts[replica]++
	}
	if slices.Max(counts) >= len(feeds)/2 {
		f.t.Errorf("the replicas have %v connections", counts)
	}
}

func (f *fleet) wantDials(want int) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dials != want {
		f.t.Errorf("%d connections were opened, want %d", f.dials, want)
	}
}
