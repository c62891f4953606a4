package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
)

// observation is what Observe has yielded, and when.
type observation struct {
	holder simba.Holder
	err    error
	at     time.Time
}

// startObserving runs Observe on a goroutine. It closes the channel when Observe ends.
func startObserving(ctx context.Context, p *process, name string) <-chan observation {
	c := make(chan observation, 1000)
	go func() {
		defer close(c)
		for h, err := range p.Observe(ctx, name) {
			c <- observation{h, err, time.Now()}
		}
	}()
	return c
}

func TestObserveYieldsEveryChange(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b, observer := env.start(simba.WithLabel("a")), env.start(simba.WithLabel("b")), env.start()
		observations := startObserving(t.Context(), observer, "n")
		if o := <-observations; o.err != nil || o.holder.Held || o.holder.Name != "n" {
			t.Errorf("first: %+v", o)
		}
		for range 5 {
			for _, p := range []*process{a, b} {
				time.Sleep(time.Minute)
				l := must(p.Lock(t.Context(), "n"))
				begin := time.Now()
				o := <-observations
				if o.holder.Token != l.Token() || o.holder.Session != l.Session() || !o.holder.Held || o.holder.Label == "" || o.holder.Remaining <= 0 {
					t.Errorf("%+v, want token %d", o, l.Token())
				}
				if late := o.at.Sub(begin); late > interval/2 {
					t.Errorf("Observe yielded the new holder after %v", late)
				}
				time.Sleep(time.Minute) // renewals are not changes
				l.Release(t.Context())
				begin = time.Now()
				if o := <-observations; o.holder.Held || o.holder.Token != 0 || o.at != begin {
					t.Errorf("after the release Observe yielded %+v, %v later", o, o.at.Sub(begin))
				}
			}
		}
		// Right after a release, when the next holder usually comes, Observe asks often.
		time.Sleep(50 * time.Millisecond)
		l := must(b.Lock(t.Context(), "n"))
		begin := time.Now()
		if o := <-observations; o.holder.Token != l.Token() || o.at.Sub(begin) > 100*time.Millisecond {
			t.Errorf("%+v, %v after Lock", o, o.at.Sub(begin))
		}
		l.Release(t.Context())
		<-observations
		// The name also becomes free when the session of the holder expires.
		must(a.Lock(t.Context(), "n"))
		<-observations
		a.store.inject(fail)
		if o := <-observations; o.holder.Held || o.err != nil {
			t.Errorf("after the expiry: %+v", o)
		}
		if h := env.holder("n"); h.Held {
			t.Errorf("the lease is still held: %+v", h)
		}
		if n := observer.store.count(opAcquire); n != 0 {
			t.Errorf("the observer contends: %d attempts", n)
		}
	})
}

// The holder changes while the store does not answer the observer, which yields the new holder afterwards.
func TestObserveWithoutNotifications(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, observer := env.start(), env.start()
		l := must(a.Lock(t.Context(), "n"))
		observations := startObserving(t.Context(), observer, "n")
		<-observations
		observer.store.inject(hang, opInspect) // during the change
		synctest.Wait()
		l.Release(t.Context())
		l = must(a.Lock(t.Context(), "n"))
		observer.store.heal()
		begin := time.Now()
		for {
			o := <-observations
			if o.holder.Token == l.Token() {
				if late := o.at.Sub(begin); late > 2*interval {
					t.Errorf("Observe yielded the new holder after %v", late)
				}
				return
			}
		}
	})
}

func TestObserveYieldsErrorOnce(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, observer := env.start(), env.start()
		l := must(a.Lock(t.Context(), "n"))
		observations := startObserving(t.Context(), observer, "n")
		<-observations
		for _, f := range []fault{fail, hang} {
			observer.store.inject(f, opInspect)
			if o := <-observations; o.err == nil || o.holder.Name != "n" || o.holder.Held {
				t.Errorf("%+v", o)
			}
			time.Sleep(5 * time.Minute)
			if len(observations) != 0 {
				t.Errorf("Observe yielded %d more errors: %+v", len(observations), <-observations)
			}
			observer.store.heal()
			begin := time.Now()
			if o := <-observations; o.err != nil || o.holder.Token != l.Token() || o.at.Sub(begin) > 2*interval {
				t.Errorf("after the fault Observe yielded %+v, %v later", o, o.at.Sub(begin))
			}
		}
	})
}

func TestObserveEnds(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		// When its context is done, Observe yields nothing more.
		ctx, cancel := context.WithCancel(t.Context())
		observations := startObserving(ctx, p, "n")
		<-observations
		begin := time.Now()
		cancel()
		if o, more := <-observations; more || time.Since(begin) != 0 {
			t.Errorf("after the context was done Observe yielded %+v, %v later", o, time.Since(begin))
		}
		for h, err := range p.Observe(canceledContext, "n") {
			t.Errorf("with a cancelled context Observe yielded %+v, %v", h, err)
		}
		p.store.inject(hang, opInspect)
		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		for h, err := range p.Observe(ctx, "n") {
			t.Errorf("while the store hangs Observe yielded %+v, %v", h, err)
		}
		cancel()
		p.store.heal()
		// The loop ends, or panics.
		for range p.Observe(t.Context(), "n") {
			break
		}
		func() {
			defer func() { recover() }()
			for range p.Observe(t.Context(), "n") {
				panic("out")
			}
		}()
		if time.Sleep(lease); p.store.watched() > 0 {
			t.Error("the client still watches the name")
		}
		// After Close it yields an error, even after another error.
		p.store.inject(fail, opInspect)
		observations = startObserving(t.Context(), p, "n")
		if o := <-observations; !errors.Is(o.err, errUnavailable) {
			t.Errorf("%+v", o)
		}
		begin = time.Now()
		p.Close(t.Context())
		if o := <-observations; o.err != simba.ErrClosed || o.at != begin {
			t.Errorf("%+v, %v after Close", o, o.at.Sub(begin))
		}
		if o, more := <-observations; more {
			t.Errorf("after ErrClosed Observe yielded %+v", o)
		}
	})
}

func TestHolders(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		a, b := env.start(simba.WithLabel("a")), env.start(simba.WithLabel("b"))
		la, lb := must(a.Lock(t.Context(), "2")), must(b.Lock(t.Context(), "1"))
		show := func(hs []simba.Holder, err error) string {
			var s []string
			for _, h := range hs {
				s = append(s, fmt.Sprintf("%s %v %s", h.Name, h.Held, h.Label))
			}
			return fmt.Sprintf("%s %v", strings.Join(s, ", "), err)
		}
		if s := show(a.Holders(t.Context(), "1", "3", "2")); s != "1 true b, 3 false , 2 true a <nil>" {
			t.Error(s)
		}
		if s := show(a.Holders(t.Context())); s != "1 true b, 2 true a <nil>" {
			t.Error(s)
		}
		hs := must(b.Holders(t.Context()))
		if hs[0].Token != lb.Token() || hs[1].Token != la.Token() || hs[1].Session != la.Session() || hs[1].Remaining != lease {
			t.Errorf("%+v", hs)
		}
		a.store.inject(fail)
		if _, err := a.Holders(t.Context(), "1"); !errors.Is(err, errUnavailable) {
			t.Errorf("Holders returned %v", err)
		}
		a.store.inject(hang)
		begin := time.Now()
		if _, err := a.Holders(t.Context(), "1"); err == nil || time.Since(begin) != interval {
			t.Errorf("Holders returned %v after %v", err, time.Since(begin))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.Holders(ctx, "1"); !errors.Is(err, context.DeadlineExceeded) ||
			err.Error() != "simba: asking the store for holders: context deadline exceeded" {
			t.Errorf("Holders returned %v", err)
		}
	})
}

// R51: Snapshot returns at once while callbacks, tasks and the store hang.
func TestSnapshotDoesNotWait(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start(simba.WithLabel("web-3"))
		blocked := make(chan struct{})
		must(p.Elect("callback", simba.Listener{OnElected: func(context.Context, *simba.Term) { <-blocked }}))
		task := must(p.Run("task", func(context.Context, *simba.Term) error { <-blocked; return errors.New("failed") }))
		must(p.Lock(t.Context(), "lock"))
		other := env.start()
		must(other.Lock(t.Context(), "held"))
		must(p.Elect("held", simba.Listener{}))
		synctest.Wait()
		p.store.inject(p.store.ignoreContext)
		stopping := async(func() error { return task.Stop(t.Context()) })
		time.Sleep(interval + time.Second)
		begin := time.Now()
		s := p.Snapshot()
		if time.Since(begin) != 0 {
			t.Errorf("Snapshot took %v", time.Since(begin))
		}
		if s.Label != "web-3" || s.Store != "api_test" || s.Session == "" || s.State != simba.StateLive || s.Remaining != local-interval-time.Second || s.Leases != 3 || s.Interval != interval {
			t.Errorf("%+v", s)
		}
		var names []string
		for _, e := range s.Elections {
			names = append(names, e.Name+" "+e.Status.String())
			if (e.Token != 0) != (e.Name != "held") || (e.Remaining > 0) != (e.Name != "held") || e.Running != (e.Name == "task") {
				t.Errorf("%+v", e)
			}
		}
		if len(names) != 3 || names[0] != "callback LEADER" || names[1] != "held CANDIDATE" || names[2] != "task STEPPING_DOWN" {
			t.Errorf("%q", names)
		}
		time.Sleep(lease)
		if s := p.Snapshot(); s.State != simba.StateOpening || s.Session != "" || s.Remaining != 0 || s.Leases != 0 || s.LastErr == nil {
			t.Errorf("%+v", s)
		}
		close(blocked)
		<-stopping
		p.store.heal()
		<-task.Done()
		if s := task.Snapshot(); s.Status != simba.StatusStopped || s.LastErr == nil || s.LastErr.Error() != "failed" || s.Token != 0 {
			t.Errorf("%+v", s)
		}
	})
}

// A snapshot shows the effects of all calls that have returned.
func TestSnapshotAfterCalls(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		for range 100 {
			e := must(p.Elect("n", simba.Listener{}))
			if err := e.Stop(t.Context()); err != nil || e.Term() != nil || e.Snapshot().Status != simba.StatusStopped {
				t.Fatalf("%v, %+v", err, e.Snapshot())
			}
			l := must(p.Lock(t.Context(), "n"))
			if s := p.Snapshot(); s.Leases != 1 {
				t.Fatalf("after Lock: %+v", s)
			}
			l.Release(t.Context())
			if s := p.Snapshot(); s.Leases != 0 {
				t.Fatalf("after Release: %+v", s)
			}
		}
	})
}

// The JSON form is for people and dashboards: states as words, and durations as text and in seconds.
func TestSnapshotAsJSON(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start(simba.WithLabel("web-1"))
		must(p.Run("task", func(context.Context, *simba.Term) error { return panickingError{} }, simba.OnFailure(simba.Hold)))
		must(p.Schedule("schedule", simba.Every(time.Hour), func(context.Context, *simba.Term) error { time.Sleep(1500 * time.Millisecond); return nil }))
		must(p.Share("group", 1, func(ctx context.Context, _ int, _ *simba.Term) error { <-ctx.Done(); return nil }))
		must(p.Lock(t.Context(), "lock"))
		time.Sleep(interval + time.Minute)
		next := time.Date(2000, 1, 1, 1, 0, 1, 0, time.UTC).Local()
		text, err := json.Marshal(p.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{
			`{"label":"web-1","store":"api_test","session":"`, `"state":"LIVE","remaining":"`, `"lease":"15s","lease_seconds":15,"interval":"5s","interval_seconds":5,`,
			`"last_error":"","dropped_events":0,`, `{"name":"task","status":"LEADER","token":`, `"last_error":"api_test.panickingError, whose method Error panicked"`,
			`"next":"` + next.Format("2006-01-02T15:04:05"), `"took":"1.5s","took_seconds":1.5,"runs":1,`,
			`"groups":[{"name":"group","state":"JOINED","partitions":1,"members":1,"owned":[0],"wanted":[0],"last_error":""}]`,
			`"locks":[{"name":"lock","token":`,
		} {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s is missing in %s", want, text)
			}
		}
		if text, err := json.Marshal(simba.Snapshot{}); err != nil || strings.Contains(string(text), "null") {
			t.Errorf("%s, %v", text, err)
		}
	})
}

// panickingError is an error of a user whose method panics.
type panickingError struct{}

func (panickingError) Error() string { panic("no text") }

func TestObserveSeesHandoverToStandby(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		l := must(env.start().Lock(t.Context(), "n"))
		must(env.start(simba.WithLabel("standby")).Elect("n", simba.Listener{}))
		observations := startObserving(t.Context(), env.start(), "n")
		<-observations
		time.Sleep(interval / 7)
		begin := time.Now()
		l.Release(t.Context())
		if o := <-observations; o.holder.Label != "standby" || o.at != begin {
			t.Errorf("Observe yielded %+v, %v after the handover", o, o.at.Sub(begin))
		}
	})
}

func TestObserversShareCalls(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		for i := range 1200 {
			name := fmt.Sprint("n", i%600)
			go func() {
				for h := range p.Observe(t.Context(), name) {
					if h.Name != name {
						t.Errorf("the observer of %s received %+v", name, h)
					}
				}
			}()
			time.Sleep(50 * time.Microsecond)
		}
		time.Sleep(2 * interval)
		if n := p.store.count(opInspect); n > 150 {
			t.Errorf("%d calls in two intervals, want at most 150", n)
		}
	})
}

func TestConcurrentHoldersShareCalls(t *testing.T) {
	virtualTime(t, func(t *testing.T, env *testEnv) {
		p := env.start()
		must(p.Lock(t.Context(), "held"))
		p.store.inject(delayReply(time.Second), opInspect)
		for i := range 1500 {
			go func() {
				name := fmt.Sprint("n", i)
				if h, err := p.Holders(t.Context(), name, "held"); err != nil || h[0].Name != name || !h[1].Held {
					t.Errorf("Holders of %s: %+v, %v", name, h, err)
				}
			}()
		}
		time.Sleep(2 * time.Second)
		if n := p.store.count(opInspect); n != 66 {
			t.Errorf("%d calls, want 64 single ones and 2 batches", n)
		}
	})
}
