//go:build unix

package command

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
)

// addSet starts the set shop, whose jobs run until they are cancelled, and drain for a day.
func (e *localEnv) addSet(names ...string) *simba.ScheduleSet {
	var entries []simba.ScheduleEntry
	for _, name := range names {
		entries = append(entries, simba.ScheduleEntry{
			Name: name, When: simba.Cron("@never", "UTC"), Func: untilStopped,
			Options: []simba.ScheduleOption{simba.Durable(), simba.Drain(day)},
		})
	}
	set := must(e.client("web").ScheduleSet("shop"))
	if err := set.Update(entries); err != nil {
		e.t.Fatal(err)
	}
	time.Sleep(10 * time.Second)
	return set
}

func TestStepDownNowEndsADrain(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.addSet("slow")
		e.expect("jobs run shop.slow", 0, `The leader of "shop.slow" has accepted …`)
		time.Sleep(time.Second)
		e.start("stepdown shop.slow").stopAfter(time.Minute).expect(143,
			`! simba: waiting for the run of "shop.slow", …; simba stepdown shop.slow --now cancels it`,
			`! simba: "shop.slow" is held by web …`)
		e.expect("jobs cancel shop.slow", 0, "… Its attempt goes on; simba stepdown shop.slow --now stops it.")
		began := time.Now()
		e.expect("stepdown shop.slow --now", 0, `web has stepped down from "shop.slow" …`)
		if took := time.Since(began); took > simba.DefaultLease {
			e.t.Errorf("it took %v", took)
		}
	})
}

func TestPauseOfASetNamesItsJobs(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.addSet("a", "b")
		e.expect("jobs pause shop", 64, `! simba: nothing was paused: "shop" is a crontab …one by one: shop.a, shop.b`)
		e.expect("jobs shop", 0, "NAME …", "shop.a … ok …", "shop.b … ok …")
	})
}

func TestRunOfARemovedJobSaysSo(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		if err := e.addSet("a").Update(nil); err != nil {
			e.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		e.expect("jobs run shop.a", 68, `! simba: no process leads "shop.a": it was removed from the crontab or set "shop"`)
	})
}

// An edited line of a crontab has a new name, and the operator may still know only the old one.
func TestPauseAndResumeOfARemovedJobSaySo(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		const removed = `! simba: "shop.a" does not run: the set shop does not have it any more; simba jobs lists the current jobs`
		set := e.addSet("a")
		e.expect("jobs pause shop --all", 0, `Jobs of "shop" that are paused: 1.`)
		if err := set.Update([]simba.ScheduleEntry{{Name: "b", When: simba.Cron("@never", "UTC"), Func: untilStopped}}); err != nil {
			e.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		e.expect("jobs resume shop --all", 0, `Jobs of "shop" that are resumed: 1.`)
		e.expect("jobs resume shop.a", 0, `"shop.a" was not paused.`, removed)
		e.expect("jobs pause shop.a", 0, `"shop.a" is paused …`, removed)
		e.expect("jobs resume shop.a", 0, `"shop.a" is resumed.`, removed)
	})
}

func TestPauseOfASetKeepsSeparatePauses(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		const kept = "! simba: these jobs were paused separately, and keep that pause: shop.a"
		e.addSet("a", "b", strings.Repeat("c", 120))
		e.expect("jobs pause shop.a", 0, `"shop.a" is paused …`)
		e.expect("jobs pause shop.b --for 1m", 0, `"shop.b" is paused …`)
		e.expect("jobs pause shop --all", 0, `Jobs of "shop" that are paused: 1.`, kept+", shop.b")
		time.Sleep(2 * time.Minute)
		e.expect("jobs resume shop", 0, `"shop" was not paused.`, "! simba: …add --all to resume its jobs")
		e.expect("jobs run shop.b", 75, "! simba: …paused…")
		e.expect("jobs resume shop --all", 0, `Jobs of "shop" that are resumed: 2.`, kept)
		e.expect("jobs run shop.a", 75, "! simba: …paused…")
		e.expect("jobs pause shop --all --for 1ms", 0, `Jobs of "shop" that are paused: …`, kept)
		e.expect("jobs pause sho --all", 66, `! simba: the store has no job of a set or crontab "sho"`)
	})
}

// A replica that rests after a stall has no seat, although it runs the jobs if no other one does.
func TestSetIsShownWhileItsOnlyReplicaRests(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		idle := func(context.Context, *simba.Term) error { return nil }
		stallOnce := func(ctx context.Context, t *simba.Term) error {
			if simba.TickOf(ctx).Attempt > 1 {
				return nil
			}
			t.Watchdog(time.Minute)
			return untilStopped(ctx, t)
		}
		client := e.client("web")
		must(client.Schedule("plain.job", simba.Rate(day), idle))
		err := must(client.ScheduleSetWith("eu.shop", simba.Retry(5, time.Second))).Update([]simba.ScheduleEntry{
			{Name: "a", When: simba.Rate(day), Func: idle},
			{Name: "slow", When: simba.Rate(day), Func: stallOnce},
		})
		if err != nil {
			e.t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		watch := e.start("watch eu.shop")
		if _, out := watch.stopAfter(2 * time.Minute).wait(); !strings.HasSuffix(out, "web: 2") {
			e.t.Errorf("a watch that began before the stall has lost the jobs:\n%s", out)
		}

		e.expect("status eu.shop", 0, "SET …", "eu.shop  2  …web: 2")
		e.expect("status eu", 0, "NAME …", "eu …(vacant)…")
		e.expect("status plain", 0, "NAME …", "plain …(vacant)…")
		e.start("watch eu.shop --json").stopAfter(time.Second).expect(143,
			`{…"name":"eu.shop.a","held":true…`, `{…"name":"eu.shop.slow","held":true…`)
	})
}

func TestPauseMentionsARunUnderWay(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.addSet("idle", "slow")
		e.expect("jobs run shop.slow", 0, `The leader of "shop.slow" has accepted …`)
		time.Sleep(time.Second)
		e.expect("jobs pause shop --all", 0, `Jobs of "shop" that are paused: 2.`,
			"! simba: runs that are under way go on: shop.slow; simba stepdown JOB --now stops one")
		e.expect("jobs pause shop.slow", 0, `"shop.slow" is paused …`, "! simba: a run that is under way goes on; …")
		_, out := e.start("jobs shop").wait()
		if !strings.Contains(out, "shop.slow: a run is still under way") || strings.Count(out, "under way") != 1 {
			e.t.Errorf("want a line about the run of shop.slow only, got:\n%s", out)
		}
		e.expect("stepdown shop.slow --now", 0, `web has stepped down from "shop.slow" …`)
		time.Sleep(time.Minute)
		if _, out := e.start("jobs shop").wait(); strings.Contains(out, "under way") {
			e.t.Errorf("after the end of the run, got:\n%s", out)
		}
	})
}
