package simbatest_test

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// preferLeader runs in a goroutine of each process, with the election that Run has returned.
// The preferred process holds a second name, and other leaders step down while it is held. Each
// candidate that is ahead in the queue first leads for up to a minute. docs/elections.md prints it.
func preferLeader(ctx context.Context, client *simba.Client, e *simba.Election, preferred bool) error {
	marker := e.Name() + ".preferred"
	if preferred {
		return client.Lead(ctx, marker, func(ctx context.Context, _ *simba.Term) error {
			<-ctx.Done()
			return ctx.Err()
		})
	}
	for {
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
			return ctx.Err()
		}
		if holders, err := client.Holders(ctx, marker); err == nil && holders[0].Held && e.Term() != nil {
			_ = e.StepDown(ctx, 0) // after an error, the next round tries again
		}
	}
}

func shareRegions(client *simba.Client, serve func(context.Context, string, *simba.Term) error) (*simba.Group, error) {
	regions := []string{"eu", "us", "asia"}
	return client.Share("regions", len(regions), func(ctx context.Context, part int, t *simba.Term) error {
		return serve(ctx, regions[part], t)
	})
}

func TestPreferredLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		start := func(name string, preferred bool) (*simbatest.Process, *simba.Election) {
			p := cluster.Start(name)
			e, err := p.Run("mailer", func(context.Context, *simba.Term) error { return nil })
			if err != nil {
				t.Fatal(err)
			}
			go preferLeader(t.Context(), p.Client, e, preferred)
			time.Sleep(190 * time.Second)
			synctest.Wait()
			return p, e
		}
		_, a := start("a", false)
		_, b := start("b", false)
		preferred, c := start("c", true)
		if c.Term() == nil {
			t.Error("the preferred process does not lead")
		}
		preferred.Crash()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if a.Term() == nil && b.Term() == nil {
			t.Error("no standby has taken over")
		}
	})
}

func TestNamedShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leases sync.Map
		_, err := shareRegions(simbatest.New(t).Start("a").Client, func(_ context.Context, region string, t *simba.Term) error {
			leases.Store(region, t.Name())
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		for region, want := range map[string]string{"eu": "regions:0", "us": "regions:1", "asia": "regions:2"} {
			if got, _ := leases.Load(region); got != want {
				t.Errorf("%s runs under %v, want %s", region, got, want)
			}
		}
	})
}

func TestManualHasThePlacementCode(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	pages := read("../docs/groups.md") + read("../docs/elections.md")
	functions := regexp.MustCompile(`(?ms)^func (shareRegions|preferLeader)\(.*?^}`)
	for _, code := range functions.FindAllString(read("placement_test.go"), -1) {
		if !strings.Contains(pages, code) {
			t.Errorf("the manual lacks:\n%s", code)
		}
	}
}
