//go:build unix

package command

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
)

// holdPermits lets web-1, web-2 and web-3 hold the slots 0 to 2 of a semaphore, or of a read lock
// if kind is "reader".
func (e *localEnv) holdPermits(name, kind string) (locks []*simba.Lock) {
	for i := range 3 {
		c := e.client(fmt.Sprint("web-", i+1))
		if kind == "reader" {
			l := must(c.RWLock(name).RLock(e.t.Context()))
			for !strings.HasSuffix(l.Name(), fmt.Sprint(".", i)) { // the slot is a random one
				l.Release(e.t.Context())
				l = must(c.RWLock(name).RLock(e.t.Context()))
			}
			locks = append(locks, l)
		} else {
			locks = append(locks, must(c.Semaphore(name, 3).Acquire(e.t.Context())).Lock)
		}
	}
	return locks
}

// leaveDeadHolders leaves the semaphore x as three processes do that crash with a lease of an hour.
func (e *localEnv) leaveDeadHolders() {
	for i := range 3 {
		e.hold(fmt.Sprint("dead-", i), fmt.Sprint("x:slot.", i), time.Hour)
	}
}

func (e *localEnv) expectValid(locks []*simba.Lock, want ...bool) {
	e.t.Helper()
	for i, l := range locks {
		if l.Valid() != want[i] {
			e.t.Errorf("web-%d: got valid %t, want %t", i+1, l.Valid(), want[i])
		}
	}
}

func TestFreeNamesEachHolderThatItStops(t *testing.T) {
	for _, name := range []string{"x", strings.Repeat("x", 128)} {
		for _, kind := range []string{"slot", "reader"} {
			inVirtualTime(t, func(e *localEnv) {
				locks, slot := e.holdPermits(name, kind), slots.Stem(name)+":"+kind
				e.expect("free --yes "+name, 0,
					`web-1 has lost "`+slot+`.0" (token …).`,
					`web-2 has lost "`+slot+`.1" (token …).`,
					`web-3 has lost "`+slot+`.2" (token …).`,
					"To stop only one holder, name its slot, as in: simba free "+slot+".2",
					"! simba: web-1, web-2 and web-3 have lost their leases; waiting for …, because they may not know yet")
				e.expectValid(locks, false, false, false)
				must(e.client("next").TryLock(e.t.Context(), name))
			})
		}
	}
}

func TestFreeOfASlotStopsOnlyItsHolder(t *testing.T) {
	for _, kind := range []string{"slot", "reader"} {
		for slot := range 3 {
			for _, flag := range []string{"", "--now"} {
				inVirtualTime(t, func(e *localEnv) {
					locks := e.holdPermits("x", kind)
					code, out := e.start(fmt.Sprintf("free x:%s.%d --yes %s", kind, slot, flag)).wait()
					if want := fmt.Sprintf(`web-%d has lost "x:%s.%d"`, slot+1, kind, slot); code != 0 || !strings.HasPrefix(out, want) {
						e.t.Errorf("got %d and %s, want %s", code, out, want)
					}
					time.Sleep(time.Minute)
					e.expectValid(locks, slot != 0, slot != 1, slot != 2)
				})
			}
		}
	}
}

func TestStatusAndFreeOfAnUnorderedSemaphore(t *testing.T) {
	for _, x := range []string{"x", strings.Repeat("x", 128)} {
		inVirtualTime(t, func(e *localEnv) {
			var locks []*simba.Lock
			for i := range 3 {
				locks = append(locks, must(e.client(fmt.Sprint("web-", i+1)).Semaphore(x, 100).Unordered().Acquire(e.t.Context())).Lock)
			}
			for _, command := range []string{"status " + x, "status --json " + x} {
				_, out := e.start(command).wait()
				for _, label := range []string{"web-1", "web-2", "web-3"} {
					if !strings.Contains(out, label) {
						e.t.Errorf("%s does not show %s:\n%s", command, label, out)
					}
				}
			}
			var status []struct {
				Name string
				Held bool
			}
			_, out := e.start("status --json " + x).wait()
			if err := json.Unmarshal([]byte(out), &status); err != nil || status[0].Name != x || !status[0].Held {
				e.t.Errorf("got %s, want that x is held", out)
			}
			for i, name := range []string{locks[1].Name(), x} {
				if code, out := e.start("free --yes " + name).wait(); code != 0 {
					e.t.Errorf("free %s: got %d and %s", name, code, out)
				}
				e.expectValid(locks, i == 0, false, i == 0)
			}
		})
	}
}

func TestFreeNowRefusesSeveralProcesses(t *testing.T) {
	for _, kind := range []string{"slot", "reader"} {
		inVirtualTime(t, func(e *localEnv) {
			locks := e.holdPermits("x", kind)
			line := "! simba free x:" + kind
			e.expect("free x --yes --now", 64, line+".0 --now  # web-1", line+".1 --now  # web-2", line+".2 --now  # web-3",
				`! simba: several processes hold "x", …; nothing was changed`)
			time.Sleep(time.Minute)
			e.expectValid(locks, true, true, true)
		})
	}
}

func TestFreeNowFreesAllSlotsOfOneProcess(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		permits := e.client("web").Semaphore("x", 2)
		for range 2 {
			must(permits.Acquire(e.t.Context()))
		}
		e.expectAfter(0, "free x --yes --now", 0, "web has lost…", "web has lost…", "To stop only one…")
	})
}

func TestFreeNowFreesTheSlotsOfDeadHolders(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.leaveDeadHolders()
		for slot := range 3 {
			e.expectAfter(0, fmt.Sprintf("free x:slot.%d --now --yes", slot), 0, fmt.Sprintf("dead-%d has lost…", slot))
		}
		next := e.client("next").Semaphore("x", 3)
		for range 3 {
			must(next.TryAcquire(e.t.Context()))
		}
	})
}

func TestFreeNowOfASlotLetsTheNextCallerIn(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.leaveDeadHolders()
		e.expectAfter(0, "free x:slot.0 --yes --now", 0, `dead-0 has lost "x:slot.0" (token …).`)
		must(e.client("next").Semaphore("x", 3).TryAcquire(e.t.Context()))
		if h := e.holder("x:slot.1"); h.Label != "dead-1" {
			t.Errorf("a different slot is %+v", h)
		}
	})
}

func TestFreeNowOfADeadWriterLetsReadersIn(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		session := e.hold("dead", "x:reader.queue", time.Hour)
		must(e.memory.Acquire(e.t.Context(), session, []string{"x:reader.alone", "x"}, backend.Each))
		e.expect("free x --yes --now", 0, `dead has lost "x" (token …). No process waits for it.`)
		must(e.client("next").RWLock("x").TryRLock(e.t.Context()))
	})
}

// A frozen holder relies on its slot until its own deadline, which may be later than the others'.
func TestFreeKeepsTheSlotsUntilTheLastDeadline(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.holdPermits("x", "reader")
		e.hold("frozen", "x:reader.3", time.Minute)
		r := e.start("free x --yes")
		time.Sleep(time.Minute)
		if h := e.holder("x:reader.3"); h.Label != freeLabel {
			t.Errorf("at its deadline, the slot is %+v", h)
		}
		if code, out := r.wait(); code != 0 || !strings.Contains(out, `frozen has lost "x:reader.3"`) {
			t.Errorf("got %d and %s", code, out)
		}
	})
}

func TestFreeSparesAHolderThatCameAfterTheQuestion(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		locks := e.holdPermits("x", "slot")
		var late *simba.Permit
		e.onCall(func(ctx context.Context, call string) error {
			if call == "Open" {
				locks[1].Release(ctx)
				late = must(e.client("late").Semaphore("x", 3).Acquire(ctx))
			}
			return nil
		})
		e.expect("free x --yes", 0, "web-1 has lost…", "web-3 has lost…", "To stop only one…", "! simba: web-1 and web-3 have lost…")
		if time.Sleep(time.Minute); !late.Valid() {
			t.Error("a holder was stopped without being named")
		}
	})
}

func TestFreeOfAPlainLockSparesAWaitingWriter(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		must(e.client("plain").Lock(e.t.Context(), "x"))
		waiter, acquired := e.client("waiter"), make(chan *simba.Lock)
		go func() { acquired <- must(waiter.RWLock("x").Lock(e.t.Context())) }()
		time.Sleep(time.Second)
		e.expect("free x --yes", 0, `plain has lost "x" (token …). waiter holds it now…`, "! simba: plain has lost the lease; …")
		if !(<-acquired).Valid() {
			t.Error("the waiter has lost its lock")
		}
	})
}

func TestFreeAfterAnInterruptedFreeOfASlot(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		locks := e.holdPermits("x", "slot")
		e.start("free x:slot.0 --yes").stopAfter(time.Second).expect(143, "! simba: web-1 has lost the lease; …")
		e.expect("free x:slot.0 --yes", 68, "! simba: another simba free has taken…")
		e.expect("free x --yes", 0, "web-2 has lost…", "web-3 has lost…", "To stop only one…", "! simba: web-2 and web-3 have lost…")
		e.expectValid(locks, false, false, false)
	})
}

func TestFreeThatFailsNamesTheHoldersThatItHasStopped(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.holdPermits("x", "slot")
		takes := 0
		e.onCall(func(_ context.Context, call string) error {
			if call == "Take" {
				if takes++; takes == 3 {
					return errBoom
				}
			}
			return nil
		})
		e.expect("free x --yes", 69, "! simba: boom; web-1 and web-2 have lost their leases; if simba free holds …")
	})
}

func TestFreeRenewsItsSessionOnASlowStore(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		for i := range 8 {
			must(e.client(fmt.Sprint("web-", i)).RWLock("x").RLock(e.t.Context()))
		}
		e.onCall(func(_ context.Context, call string) error {
			if call == "Take" {
				time.Sleep(6 * time.Second)
			}
			return nil
		})
		r := e.start("free x --yes")
		time.Sleep(time.Minute)
		if code, out := r.wait(); code != 0 || strings.Count(out, "has lost") != 8 {
			t.Errorf("got %d and %s", code, out)
		}
	})
}

func TestQuestionOfFreeNamesEachHolder(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.holdPermits("x", "slot")
		all := must(e.client("operator").Holders(e.t.Context()))
		for _, now := range []bool{false, true} {
			question := planFree("x", all, now).question(func(simba.Holder) time.Time { return time.Time{} })
			for _, want := range []string{"web-1   x:slot.0", "web-2   x:slot.1", "web-3   x:slot.2", "simba free x:slot.2"} {
				if !strings.Contains(question, want) || strings.Contains(question, "BOTH") != now {
					t.Errorf("got\n%s\nwant %q, and a warning only with --now", question, want)
				}
			}
		}
	})
}

// holdersInJSON returns the field holders of the first object that a command prints.
func (e *localEnv) holdersInJSON(line string) (holders []string) {
	e.t.Helper()
	var objects []struct {
		Holders []struct{ Name, Holder string }
	}
	code, out := e.start(line).wait()
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&objects); code != 0 || err != nil {
		e.t.Fatalf("got %d and %s", code, out)
	}
	for _, h := range objects[0].Holders {
		holders = append(holders, h.Name+"="+h.Holder)
	}
	return holders
}

func TestStatusListsAllHoldersInJSON(t *testing.T) {
	for want, prepare := range map[string]func(*localEnv){
		"x:slot.0=web-1 x:slot.1=web-2 x:slot.2=web-3":       func(e *localEnv) { e.holdPermits("x", "slot") },
		"x:reader.0=web-1 x:reader.1=web-2 x:reader.2=web-3": func(e *localEnv) { e.holdPermits("x", "reader") },

		"x=writer": func(e *localEnv) { must(e.client("writer").RWLock("x").Lock(e.t.Context())) },
		"":         func(e *localEnv) { must(e.client("plain").Lock(e.t.Context(), "x")) },
		"x:slot.9=a x:slot.20=a": func(e *localEnv) {
			s := e.client("a").Semaphore("x", 30)
			var permits [30]*simba.Permit
			for range permits {
				p := must(s.Acquire(e.t.Context()))
				permits[p.Slot()] = p
			}
			for _, p := range slices.Concat(permits[:9], permits[10:20], permits[21:]) {
				p.Release(e.t.Context())
			}
		},
	} {
		inVirtualTime(t, func(e *localEnv) {
			prepare(e)
			for _, line := range []string{"status x --json", "status --json"} {
				expectEqual(t, line, strings.Join(e.holdersInJSON(line), " "), want)
			}
			e.fail("ReadNotes", errBoom)
			expectEqual(t, "without notes", strings.Join(e.holdersInJSON("status x --json"), " "), want)
		})
	}
}

// On S3, NATS and Kubernetes, a list of all leases may need thousands of requests.
func TestAPlainLockNeedsNoListOfAllLeases(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		session := e.hold("old", "x", time.Hour)
		must(e.memory.Acquire(e.t.Context(), session, []string{"x:reader.queue", "x:reader.alone"}, backend.Each)) // like simba lock
		e.wrap = func(s hookedStore) registry.Store { return unlistedStore{s} }
		for _, line := range []string{"status x --json", "free x --yes --now"} {
			if code, out := e.start(line).wait(); code != 0 {
				t.Errorf("%s: got %d and %s", line, code, out)
			}
		}
	})
}

// unlistedStore refuses to list all leases.
type unlistedStore struct{ hookedStore }

func (s unlistedStore) Behavior() actor.Behavior { return backend.ServeExtended(s) }

func (s unlistedStore) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	if len(names) == 0 {
		return nil, errBoom
	}
	return s.hookedStore.Inspect(ctx, names)
}

// A waiter that has died keeps its turn, so all others wait although the name has no holder.
func TestFreeTakesTheTurnOfADeadWaiter(t *testing.T) {
	for _, queue := range []string{"x:reader.queue", "x:slot.queue"} {
		inVirtualTime(t, func(e *localEnv) {
			session := e.hold("dead", queue, time.Hour)
			if queue == "x:reader.queue" {
				must(e.memory.Acquire(e.t.Context(), session, []string{"x:reader.alone"}, backend.Each))
			}
			e.expect("free x --yes --now", 0, `dead has lost "`+queue+`" (token …`)
			if left := must(e.memory.Inspect(e.t.Context(), nil)); len(left) > 0 {
				e.t.Errorf("these leases are left: %+v", left)
			}
		})
	}
}

func TestFreeNowFreesTheRecordsOfAJob(t *testing.T) {
	for _, name := range []string{"x", "group:3", strings.Repeat("x", 128)} {
		inVirtualTime(t, func(e *localEnv) {
			records := []string{job.RunsName(name), job.CheckpointName(name), job.ControlName(name), job.StartsName(name)}
			dead := e.hold("dead", name, time.Hour)
			must(e.memory.Acquire(e.t.Context(), dead, append(records, "other"), backend.Each))
			e.expectAfter(0, "free --yes --now "+name, 0, "dead has lost … No process waits for it.")
			for _, record := range records {
				if h := e.holder(record); h.Held {
					t.Errorf("the successor has to wait for %+v", h)
				}
			}
			if !e.holder("other").Held {
				t.Error("the lease of a different job is free")
			}
		})
	}
}

func TestFreeNowSparesARecordThatADifferentProcessHolds(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("dead", "x", time.Hour)
		e.hold("operator", job.ControlName("x"), time.Hour)
		e.expect("free x --yes --now", 0, "dead has lost…")
		if h := e.holder(job.ControlName("x")); h.Label != "operator" {
			t.Errorf("the record is %+v", h)
		}
	})
}

func TestStatusNamesAFrozenWaiter(t *testing.T) {
	for _, queue := range []string{"x:reader.queue", "x:slot.queue"} {
		inVirtualTime(t, func(e *localEnv) {
			e.hold("frozen", queue, time.Hour)
			e.expect("status x", 0, "LOCK…NEXT", "x …0 … frozen")
			var status []struct {
				Held bool
				Next struct{ Name, Holder string }
			}
			_, out := e.start("status --json x").wait()
			err := json.NewDecoder(strings.NewReader(out)).Decode(&status)
			if err != nil || status[0].Held || status[0].Next.Holder != "frozen" || status[0].Next.Name != queue {
				t.Errorf("got %s, want the waiter as next", out)
			}
		})
	}
}
