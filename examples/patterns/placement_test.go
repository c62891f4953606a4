package patterns

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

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
