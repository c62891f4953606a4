package jobs_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

// listedNames returns the names of all listed permanent notes.
func listedNames(store *memory.Store) (names []string) {
	for _, e := range must(store.ListNotes(ctx, backend.NoteQuery{Permanent: true, Limit: backend.MaxBatch})).Entries {
		names = append(names, e.Name)
	}
	return names
}

// addOldKeys adds keys of "mail" as v0.17 stores them.
func (f *fleet) addOldKeys(count int) {
	for key := range count {
		f.put(job.KeyName("mail", fmt.Sprint(key)), job.Completion{AtMilli: 1, By: "web-1"}.Text())
	}
}

// addBuckets adds all buckets of a name, as v0.16 stores them.
func (f *fleet) addBuckets(name string) {
	for _, bucket := range job.BucketNames(name) {
		f.put(bucket, "once 0123456789abcdef")
	}
}

func TestListDoesNotTransferBuckets(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		f.addBuckets("mail")
		f.addOldKeys(100)
		m := &meter{Store: f.store}
		var all []jobs.Job
		if _, bytes := m.cost(func() { all = must(jobs.New(m).List(ctx)) }); len(all) != 1 || bytes > 200 {
			t.Errorf("%d jobs took %d bytes", len(all), bytes)
		}
	})
}

func TestMoveKeys(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		const keys = 450
		f.addOldKeys(keys)
		f.addBuckets("old")
		open := job.KeyName("mail", "open")
		f.put(open, "not a completion")
		before := records(f.store)
		for i, want := range []int{keys + job.Buckets - 1, keys + job.Buckets - 1, 0} {
			if moved := must(f.MoveKeys(ctx, jobs.MoveKeysOptions{DryRun: i == 0})); moved != want {
				t.Errorf("call %d has moved %d records, want %d", i, moved, want)
			}
		}
		if got, want := listedNames(f.store), []string{open, job.BucketNames("old")[0]}; !slices.Equal(got, want) {
			t.Errorf("the list has %q, want %q", got, want)
		}
		time.Sleep(2 * backend.MaxNoteLifetime)
		if after := records(f.store); fmt.Sprint(after) != fmt.Sprint(before) {
			t.Errorf("the records have changed: %d before, and %d after", len(before), len(after))
		}
		if all := must(f.List(ctx)); len(all) != 1 || all[0].Name != "old" {
			t.Errorf("got %+v, want the name that has only buckets", all)
		}
		must(0, f.ForgetKey(ctx, "mail", "0"))
		if removed := must(f.Forget(ctx, "mail", jobs.ForgetOptions{})); removed != keys {
			t.Errorf("Forget has removed %d notes, want %d", removed, keys)
		}
	})
}

// The list of MoveKeys can be out of date.
func TestMoveKeysLeavesKeysThatHaveChanged(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		const keys = 300
		f.addOldKeys(keys)
		c := must(simba.Open(ctx, f.store, options("web-2")...))
		defer c.Close(ctx)
		changed := false
		must(f.MoveKeys(ctx, jobs.MoveKeysOptions{Progress: func(int) {
			if !changed {
				changed = true
				must(f.Forget(ctx, "mail", jobs.ForgetOptions{}))
				for key := range keys / 2 {
					must(c.OnceWith(ctx, "mail", fmt.Sprint(key), simba.OnceOptions{Keep: time.Minute}, succeed))
				}
			}
		}}))
		time.Sleep(2 * time.Minute)
		for key := range keys {
			if !must(c.Once(ctx, "mail", fmt.Sprint(key), succeed)) {
				t.Fatalf("key %d is complete, although it was forgotten or has expired", key)
			}
		}
	})
}

func TestCopyKeepsKeysPermanentAndUnlisted(t *testing.T) {
	inMove(t, func(m *move) {
		runs := 0
		once := func(c *simba.Client) {
			must(c.Once(ctx, "mail", "k", func(context.Context, *simba.Term) error { runs++; return nil }))
		}
		m.use(m.from, once)
		if r := must(m.copy(m.to, jobs.CopyOptions{})); r.KeptKeys != 100 {
			m.Errorf("got %+v, want 100 keys with a lifetime", r)
		}
		time.Sleep(2 * backend.MaxNoteLifetime)
		m.use(m.to, once)
		if isListed := slices.Contains(listedNames(m.to), job.KeyName("mail", "k")); runs != 1 || isListed {
			m.Errorf("the key has run %d times, and is listed: %t", runs, isListed)
		}
	})
}
