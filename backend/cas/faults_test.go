package cas_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

var errRefused = errors.New("the server refuses the call")

// refusingKV refuses the call that brings left to zero, without an effect.
type refusingKV struct {
	*cas.Memory
	left atomic.Int64
}

func unlessRefused[T any](k *refusingKV, call func() (T, error)) (none T, _ error) {
	if k.left.Add(-1) == 0 {
		return none, errRefused
	}
	return call()
}

func (k *refusingKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	return unlessRefused(k, func() (cas.Entry, error) { return k.Memory.Get(ctx, key) })
}

func (k *refusingKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	return unlessRefused(k, func() (string, error) { return k.Memory.Put(ctx, key, value, version) })
}

func (k *refusingKV) Delete(ctx context.Context, key, version string) error {
	_, err := unlessRefused(k, func() (any, error) { return nil, k.Memory.Delete(ctx, key, version) })
	return err
}

func (k *refusingKV) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	return unlessRefused(k, func() ([]cas.Entry, error) { return k.Memory.List(ctx, prefix) })
}

func (k *refusingKV) ListPage(ctx context.Context, prefix, cursor string, limit int) ([]cas.Entry, string, error) {
	if k.left.Add(-1) == 0 {
		return nil, "", errRefused
	}
	return k.Memory.ListPage(ctx, prefix, cursor, limit)
}

func (k *refusingKV) Now(ctx context.Context) (time.Time, time.Duration, error) {
	if k.left.Add(-1) == 0 {
		return time.Time{}, 0, errRefused
	}
	return k.Memory.Now(ctx)
}

// storyStep is a call of a driver, and the description of its correct result.
type storyStep struct {
	call func() (string, error)
	want string
}

// story returns calls of two stores that use each operation. Each call may be repeated after an error.
func story(ctx context.Context, a, b *cas.Store) []storyStep {
	sessions, leases := map[*cas.Store]string{}, map[string]backend.Lease{}
	open := func(s *cas.Store, label string) storyStep {
		return storyStep{func() (string, error) {
			grant, err := s.Open(ctx, time.Hour, label)
			sessions[s] = grant.Session
			return grant.Remaining.String(), err
		}, "1h0m0s"}
	}
	acquire := func(s *cas.Store, mode backend.Mode, want string, names ...string) storyStep {
		return storyStep{func() (got string, _ error) {
			outcomes, err := s.Acquire(ctx, sessions[s], names, mode)
			for _, o := range outcomes {
				if got += o.Name + "=" + o.Holder.Label + " "; o.Won && o.Token > 0 {
					got, leases[o.Name] = strings.TrimSpace(got)+"won ", backend.Lease{Name: o.Name, Token: o.Token}
				}
			}
			return got, err
		}, want}
	}
	renew := func(s *cas.Store, want string) storyStep {
		return storyStep{func() (string, error) {
			renewal, err := s.Renew(ctx, sessions[s], 0, true)
			var names []string
			for _, l := range renewal.Leases {
				names = append(names, l.Name)
			}
			slices.Sort(names)
			return strings.Join(names, " "), err
		}, want}
	}
	inspect := func(want string, names ...string) storyStep {
		return storyStep{func() (string, error) {
			holders, err := b.Inspect(ctx, names)
			var got []string
			for _, h := range holders {
				got = append(got, h.Name+"="+h.Label)
			}
			slices.Sort(got)
			return strings.Join(got, " "), err
		}, want}
	}
	write := func(name string, version uint64, lifetime time.Duration) storyStep {
		note := backend.Note{Version: version, Text: name}
		return storyStep{func() (string, error) {
			results, err := a.WriteNotes(ctx, sessions[a], []backend.NoteWrite{{Lease: leases[name], Note: note, Lifetime: lifetime}})
			return fmt.Sprint(results), err
		}, fmt.Sprint([]backend.NoteResult{{Held: true, Note: note}})}
	}
	describe := func(entries []backend.NoteEntry) (got string) {
		for _, e := range entries {
			if e.Note.Text != "" {
				got += fmt.Sprint(e.Note.Text, ":", e.Remaining.Round(time.Minute).Minutes(), " ")
			}
		}
		return got
	}
	read := func(want string) storyStep {
		return storyStep{func() (string, error) {
			entries, err := b.ReadNotes(ctx, []string{"x", "y", "z"})
			return describe(entries), err
		}, want}
	}
	list := func(want string) storyStep {
		return storyStep{func() (got string, _ error) {
			for query := (backend.NoteQuery{Limit: 1}); ; {
				page, err := b.ListNotes(ctx, query)
				if got, query.Cursor = got+describe(page.Entries), page.Next; err != nil || page.Next == "" {
					return got, err
				}
			}
		}, want}
	}
	do := func(call func() error) storyStep {
		return storyStep{call: func() (string, error) { return "", call() }}
	}
	sweep := do(func() (err error) {
		for _, s := range []*cas.Store{a, b} {
			for more := true; more && err == nil; {
				more, err = s.SweepNotes(ctx)
			}
		}
		return err
	})
	return []storyStep{
		do(func() error { return a.MigrateNew(ctx) }), open(a, "a"), open(b, "b"),
		acquire(a, backend.AllOrNone, "x=won y=won z=won", "x", "y", "z"), acquire(b, backend.EachOrQueue, "w=won x=a", "w", "x"),
		write("x", 1, 0), write("y", 1, 2*time.Minute), read("x:0 y:2"), list("x:0 y:2"),
		inspect("w=b x=a y=a z=a"), inspect("v= x=a", "v", "x"),
		{func() (string, error) {
			findings, err := b.Diagnose(ctx)
			return fmt.Sprint(len(findings)), err
		}, "2"},
		do(func() error { return a.Release(ctx, sessions[a], []backend.Lease{leases["x"], leases["y"]}) }),
		inspect("x=b y=", "x", "y"), acquire(b, backend.Each, "x=won", "x"), renew(b, "w x"), sweep, read("x:0 y:2"), list("x:0 y:2"),
		acquire(a, backend.Each, "y=won", "y"), write("y", 2, 3*time.Minute),
		do(func() error {
			_, _, err := b.Take(ctx, sessions[b], backend.Holder{Name: "z", Session: sessions[a], Token: leases["z"].Token})
			return err
		}),
		renew(b, "w x z"), renew(a, "y"), acquire(b, backend.EachOrQueue, "y=a", "y"),
		do(func() error { return b.CloseSession(ctx, sessions[a]) }), acquire(b, backend.Each, "y=won", "y"), read("x:0 y:3"),
		do(func() error { return b.CloseSession(ctx, sessions[b]) }), inspect(""), sweep,
		do(func() error { time.Sleep(30 * time.Minute); return nil }), read("x:0"), sweep, list("x:0"),
	}
}

// An operation whose KV fails returns that error or the correct result, and succeeds when it is repeated.
func TestEachCallOfTheKVFails(t *testing.T) {
	for n, reached := int64(1), true; reached && !t.Failed(); n++ {
		synctest.Test(t, func(t *testing.T) {
			kv := &refusingKV{Memory: cas.NewMemory()}
			kv.left.Store(n)
			a, b := cas.New(kv), cas.New(kv)
			for _, s := range []*cas.Store{a, b} {
				defer s.Close()
				s.SetClocks(actor.NewGoClock(), func() uint64 { return uint64(time.Now().UnixMicro()) })
			}
			for i, step := range story(t.Context(), a, b) {
				got, err := step.call()
				if errors.Is(err, errRefused) {
					got, err = step.call()
				}
				if err != nil || strings.TrimSpace(got) != step.want {
					t.Fatalf("call %d fails: step %d has the result %q, %v; want %q", n, i, got, err, step.want)
				}
				synctest.Wait()
			}
			if left := count(t, kv.Memory, "note/") + count(t, kv.Memory, "due"); left > 0 {
				t.Errorf("call %d fails: %d records of expired notes are left", n, left)
			}
			reached = kv.left.Load() <= 0
		})
	}
}

func TestRenewalsAreCheapAgainAfterATake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := cas.NewMemory()
		kv := &countingKV{KV: shared}
		clock, owner, taker := &clock{}, &driver{Store: open(t, kv), t: t}, &driver{Store: open(t, shared), t: t}
		for _, d := range []*driver{owner, taker} {
			d.SetClocks(clock, clock.wall)
			d.open(time.Hour)
		}
		lease := owner.acquire("a", "b")[0]
		if taken, _, err := taker.Take(t.Context(), taker.session, backend.Holder{Name: "a", Session: owner.session, Token: lease.Token}); !taken {
			t.Fatal(err)
		}
		var known uint64
		for range 10 {
			clock.advance(10 * time.Minute) // a lost name is read for one lease
			known = owner.renew(known).Revision
		}
		synctest.Wait()
		kv.expect(t, "a later renewal", 0, 1, func() { owner.renew(known) })
	})
}

func TestClosedStoreRefusesEachCall(t *testing.T) {
	d, ctx := openDriver(t, cas.NewMemory(), time.Hour), t.Context()
	d.Close()
	errOf := func(_ any, err error) error { return err }
	_, _, taking := d.Take(ctx, d.session, backend.Holder{})
	for call, err := range map[string]error{
		"Open": errOf(d.Open(ctx, time.Hour, "")), "Renew": errOf(d.Renew(ctx, d.session, 0, false)),
		"Acquire": errOf(d.Acquire(ctx, d.session, []string{"a"}, backend.Each)), "Release": d.Release(ctx, d.session, nil), "Take": taking,
		"Inspect": errOf(d.Inspect(ctx, nil)), "Diagnose": errOf(d.Diagnose(ctx)), "Migrate": d.MigrateNew(ctx),
		"ReadNotes": errOf(d.ReadNotes(ctx, []string{"a"})), "ListNotes": errOf(d.ListNotes(ctx, backend.NoteQuery{})),
		"WriteNotes": errOf(d.WriteNotes(ctx, d.session, nil)), "SweepNotes": errOf(d.SweepNotes(ctx)),
	} {
		if !errors.Is(err, backend.ErrClosed) {
			t.Errorf("%s returned %v, want ErrClosed", call, err)
		}
	}
}

func TestInvalidArgumentsAreRefused(t *testing.T) {
	if _, err := cas.NewWithOptions(cas.NewMemory(), cas.Options{MaxLease: -1}); !errors.Is(err, backend.ErrURL) {
		t.Errorf("a negative MaxLease has the error %v", err)
	}
	s, err := cas.NewWithOptions(cas.NewMemory(), cas.Options{MaxLease: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for lease, valid := range map[time.Duration]bool{-1: false, 0: false, time.Minute: true, time.Minute + time.Second: false} {
		if _, err := s.Open(t.Context(), lease, ""); (err == nil) != valid {
			t.Errorf("the lease %v has the error %v", lease, err)
		}
	}
	if _, err := s.ListNotes(t.Context(), backend.NoteQuery{Cursor: "session/", Limit: 1}); err == nil {
		t.Error("an invalid cursor is accepted")
	}
}

func TestRecordsBeyondTheLimitsAreErrors(t *testing.T) {
	note := func(fields string, args ...any) string { return fmt.Sprintf(`{"note":{`+fields+`}}`, args...) }
	queue := func(n int) string { return `{"waiting":[` + strings.Repeat(`"s",`, n-1) + `"s"]}` }
	for record, valid := range map[string]bool{
		`{`: false, `{"session":"a b"}`: false, `{"waiting":["s","a b"]}`: false,
		fmt.Sprintf(`{"token":%d}`, uint64(backend.MaxToken)): true, fmt.Sprintf(`{"token":%d}`, uint64(backend.MaxToken+1)): false,
		queue(backend.MaxBatch): true, queue(backend.MaxBatch + 1): false,
		note(`"version":%d`, uint64(backend.MaxToken)): true, note(`"version":%d`, uint64(backend.MaxToken+1)): false,
		note(`"text":"%*s"`, backend.MaxNote, ""): true, note(`"text":"%*s"`, backend.MaxNote+1, ""): false,
		note(`"expires_us":%d`, uint64(backend.MaxToken)): true, note(`"expires_us":%d`, uint64(backend.MaxToken+1)): false,
		note(`"lifetime_ns":%d`, -1):               false,
		"{}" + strings.Repeat(" ", cas.MaxValue-2): true, "{}" + strings.Repeat(" ", cas.MaxValue-1): false,
	} {
		kv := cas.NewMemory()
		s := open(t, kv)
		overwrite(t, kv, "lease/a", record)
		_, reading := s.ReadNotes(t.Context(), []string{"a"})
		_, listing := s.ListNotes(t.Context(), backend.NoteQuery{Limit: 1})
		if (reading == nil) != valid || (listing == nil) != valid {
			t.Errorf("the record %.60q of %d bytes has the errors %v and %v", record, len(record), reading, listing)
		}
	}
}
