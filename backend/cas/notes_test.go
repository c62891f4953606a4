package cas_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// keep writes a note for each of names, and releases them.
func (d *driver) keep(note backend.Note, lifetime time.Duration, names ...string) {
	d.t.Helper()
	leases := d.acquire(names...)
	writes := make([]backend.NoteWrite, len(leases))
	for i, l := range leases {
		writes[i] = backend.NoteWrite{Lease: l, Note: note, Lifetime: lifetime}
	}
	if _, err := d.WriteNotes(context.Background(), d.session, writes); err != nil || len(leases) != len(names) {
		d.t.Fatalf("won %d of %d names, and wrote their notes with %v", len(leases), len(names), err)
	}
	d.release(leases...)
}

func (d *driver) close() {
	d.t.Helper()
	if err := d.CloseSession(context.Background(), d.session); err != nil {
		d.t.Fatal(err)
	}
}

func sweepNotes(t *testing.T, store *cas.Store) {
	t.Helper()
	for more := true; more; {
		var err error
		if more, err = store.SweepNotes(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func expectNote(t *testing.T, store *cas.Store, name string, want backend.Note) {
	t.Helper()
	if got, err := store.ReadNotes(t.Context(), []string{name}); err != nil || got[0].Note != want {
		t.Fatalf("ReadNotes returned %+v, %v, want %+v", got, err, want)
	}
}

var done = backend.Note{Version: 1, Text: "done"}

// lossyKV gives one write an unknown outcome. It carries it out immediately, or when arrive is called.
type lossyKV struct {
	cas.KV
	late bool

	mu      sync.Mutex
	left    int // the writes until that one
	pending func() error
}

func (k *lossyKV) write(f func() error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch k.left--; {
	case k.left != 0:
		return f()
	case k.late:
		k.pending = f
	default:
		f()
	}
	return errLost
}

func (k *lossyKV) arrive() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.pending != nil {
		k.pending()
		k.pending = nil
	}
}

func (k *lossyKV) Put(_ context.Context, key string, value []byte, version string) (string, error) {
	written := new(string)
	err := k.write(func() (err error) {
		*written, err = k.KV.Put(context.Background(), key, value, version)
		return err
	})
	if err != nil {
		return "", err
	}
	return *written, nil
}

func (k *lossyKV) Delete(_ context.Context, key, version string) error {
	return k.write(func() error { return k.KV.Delete(context.Background(), key, version) })
}

// A note is written, moved, replaced and deleted. Each write of the KV in turn loses its answer, or
// arrives after any of the later steps. The holder and others always read the last confirmed note.
func TestUnknownOutcomeAtEachStep(t *testing.T) {
	const steps = 16
	for lost, reached := 1, true; reached; lost++ {
		for arrival := -1; arrival < steps; arrival++ {
			synctest.Test(t, func(t *testing.T) {
				t.Logf("write %d is lost, and arrives after step %d", lost, arrival)
				shared := &hashKV{values: make(map[string][]byte)}
				kv := &lossyKV{KV: shared, late: arrival >= 0}
				d, reader := openDriver(t, kv, 24*time.Hour), open(t, shared)
				synctest.Wait()
				kv.left = lost

				var lease backend.Lease
				var want backend.Note
				ctx := t.Context()
				acquire := func() error {
					outcomes, err := d.Acquire(ctx, d.session, []string{"a"}, backend.Each)
					if err == nil {
						lease = drivertest.Won(outcomes)[0]
					}
					return err
				}
				write := func(w backend.NoteWrite) func() error {
					return func() error {
						w.Lease = lease
						results, err := d.WriteNotes(ctx, d.session, []backend.NoteWrite{w})
						if w.Note.Version > 0 {
							want = w.Note
						}
						if err == nil && results[0] != (backend.NoteResult{Held: true, Note: want}) {
							t.Fatalf("%+v has the result %+v, want %+v", w, results[0], want)
						}
						return err
					}
				}
				load := write(backend.NoteWrite{})
				release := func() error { return d.Release(ctx, d.session, []backend.Lease{lease}) }
				sweep := func() error {
					_, err := d.SweepNotes(ctx)
					return err
				}
				for i, step := range [steps]func() error{
					acquire, write(backend.NoteWrite{Note: done}), load,
					write(backend.NoteWrite{Note: backend.Note{Version: 2, Text: "kept"}, Lifetime: time.Hour}), load, release, sweep,
					acquire, load, release,
					acquire, write(backend.NoteWrite{Note: backend.Note{Version: 3}, Delete: true}), load, release,
					func() error { want = backend.Note{}; return sweep() }, sweep,
				} {
					if step() != nil {
						if err := step(); err != nil {
							t.Fatal(err)
						}
					}
					if i == arrival {
						kv.arrive()
					}
					expectNote(t, reader, "a", want)
				}
				reached = kv.left <= 0
				kv.left = 0
				d.close()
				time.Sleep(2 * time.Hour)
				sweepNotes(t, reader)
				if n := count(t, shared, ""); n != 2 && !kv.late {
					t.Errorf("%d records are left, want only the state and the format", n)
				}
			})
		}
	}
}

// A load after a save with an unknown outcome decides it: the save does not take effect afterwards.
func TestLoadSettlesAnUnknownSave(t *testing.T) {
	for _, late := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			kv := &lossyKV{KV: cas.NewMemory(), late: late}
			d := openDriver(t, kv, time.Hour)
			lease := d.acquire("a")[0]
			synctest.Wait()
			kv.left = 1
			if _, _, err := d.PutNote(t.Context(), d.session, lease, done); err == nil {
				t.Fatal("the answer was not lost")
			}
			loaded, held, err := d.PutNote(t.Context(), d.session, lease, backend.Note{})
			if err != nil || !held {
				t.Fatal(held, err)
			}
			kv.arrive()
			expectNote(t, d.Store, "a", loaded)
		})
	}
}

// addPermanentNotes writes the records that Once has left in each release.
func addPermanentNotes(t *testing.T, kv cas.KV, n int) {
	for i := range n {
		overwrite(t, kv, fmt.Sprint("lease/tenant:simba.once.", i), `{"token":1,"note":{"version":1,"text":"once"}}`)
	}
}

func TestLeasesDoNotPayForNotes(t *testing.T) {
	// With more, closing deletes in two goroutines, and a conflict between them costs a further read.
	const leases = 256
	cost := func(notes int) (reads int64) {
		synctest.Test(t, func(t *testing.T) {
			shared := cas.NewMemory()
			writer := openDriver(t, shared, time.Hour)
			addPermanentNotes(t, shared, notes)
			writer.keep(done, time.Hour, drivertest.Names(notes)...)
			writer.close()
			time.Sleep(time.Second) // new tokens are then above the floor

			kv := &countingKV{KV: shared}
			d := openDriver(t, kv, time.Hour)
			synctest.Wait()
			for i := range leases {
				d.acquire(fmt.Sprint("shard-", i))
			}
			if n := len(d.renew(0).Leases); n != leases {
				t.Errorf("the renewal lists %d leases, want %d", n, leases)
			}
			if holders, err := open(t, kv).Inspect(t.Context(), nil); err != nil || len(holders) != leases {
				t.Errorf("got %d holders, %v, want %d", len(holders), err, leases)
			}
			d.close()
			reads = kv.reads.Load() + kv.listed.Load()
		})
		return reads
	}
	if without, with := cost(0), cost(1000); with != without {
		t.Errorf("a process reads %d records with notes in the store, and %d without", with, without)
	}
}

// Kept notes cost nothing in a list of permanent ones, nor in a sweep before their time. Then they
// leave nothing behind, even if their writer has died.
func TestKeptNotesLeaveTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := cas.NewMemory()
		writer, kv := openDriver(t, shared, time.Minute), &countingKV{KV: shared}
		writer.keep(done, 24*time.Hour, drivertest.Names(1000)...)
		synctest.Wait()
		writer.Close()
		store := open(t, kv)
		time.Sleep(time.Hour)
		sweepNotes(t, open(t, shared))

		kv.listed.Store(0)
		sweepNotes(t, store)
		if page, err := store.ListNotes(t.Context(), backend.NoteQuery{Permanent: true, Limit: 1}); err != nil || page.Next != "" || kv.listed.Load() > 1 {
			t.Errorf("got %+v, %v, after listing %d records", page, err, kv.listed.Load())
		}
		time.Sleep(23*time.Hour - time.Millisecond)
		sweepNotes(t, store)
		for _, name := range drivertest.Names(1000) {
			expectNote(t, store, name, done)
		}
		time.Sleep(24 * time.Hour / 16)
		sweepNotes(t, store)
		if n := shared.Len(); n != 2 {
			t.Errorf("%d records are left, want only the state and the format", n)
		}
	})
}

// A moved note that has expired keeps its version while its name is held.
func TestSweepSparesHeldNames(t *testing.T) {
	testtier.Race(t)
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		d := openDriver(t, kv, time.Hour)
		d.keep(done, time.Minute, "held", "free")
		sweepNotes(t, d.Store)
		d.acquire("held")
		time.Sleep(2 * time.Minute)
		sweepNotes(t, d.Store)
		expectNote(t, d.Store, "held", backend.Note{Version: 1})
		expectNote(t, d.Store, "free", backend.Note{})
		d.close()
		sweepNotes(t, d.Store)
		if n := kv.Len(); n != 2 {
			t.Errorf("%d records are left, want only the state and the format", n)
		}
	})
}

// Without a clock of the server, a reader whose clock is ahead does not end a lifetime early.
func TestLifetimeByWallClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := struct{ cas.KV }{cas.NewMemory()}
		open(t, kv)
		machine{t, kv, 0}.start().keep(done, time.Minute, "a")
		reader := machine{t, kv, 5 * time.Second}.start()
		time.Sleep(time.Minute - time.Millisecond)
		expectNote(t, reader.Store, "a", done)
		time.Sleep(time.Millisecond)
		if got, err := reader.ReadNotes(t.Context(), []string{"a"}); err != nil || got[0].Note.Text != "" {
			t.Errorf("after its lifetime, the note is %+v, %v", got, err)
		}
	})
}

// A permanent note stays in the record of its lease, and counts before a moved one.
func TestPermanentNoteHidesAMovedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		d := openDriver(t, kv, 24*time.Hour)
		d.keep(backend.Note{Version: 7, Text: "kept"}, time.Minute, "a")
		d.keep(done, 0, "permanent")
		sweepNotes(t, d.Store)
		if e, _ := kv.Get(t.Context(), "lease/permanent"); !strings.Contains(string(e.Value), `"note":{"version":1,"text":"done"}`) {
			t.Errorf("got %s, want a record with the note", e.Value)
		}
		overwrite(t, kv, "session/OLD", `{"label":"old","lease_ns":15000000000,"renewals":1,"written_us":1,"format":2}`)
		overwrite(t, kv, "lease/a", `{"token":5,"session":"OLD","note":{"version":1,"text":"done"}}`)
		expectNote(t, d.Store, "a", done)
		time.Sleep(time.Hour)
		machine{t, kv, 0}.try("next")
		sweepNotes(t, d.Store)
		expectNote(t, d.Store, "a", done)
		if leases, moved := count(t, kv, "lease/"), count(t, kv, "note/"); leases != 2 || moved != 0 {
			t.Errorf("%d leases and %d moved notes are left, want only the two permanent notes", leases, moved)
		}
	})
}

// remoteKV needs 25 ms for each way of a read or a write.
type remoteKV struct{ distantKV }

func (k remoteKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	time.Sleep(50 * time.Millisecond)
	return k.KV.Put(ctx, key, value, version)
}

func TestLargestExchangeAtADistance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, names := openDriver(t, remoteKV{distantKV{cas.NewMemory()}}, time.Hour), drivertest.Names(2*backend.MaxBatch)
		x := backend.NoteExchange{Release: d.acquire(names[:backend.MaxBatch]...), Acquire: names[backend.MaxBatch:], Read: names[backend.MaxBatch:]}
		for _, l := range x.Release {
			x.Writes = append(x.Writes, backend.NoteWrite{Lease: l, Note: done, Lifetime: time.Hour})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := backend.ExchangeNotesInSteps(ctx, d, d.session, x); err != nil {
			t.Error(err)
		}
		d.close()
	})
}

// The index of a session shrinks with it, and keeps the names that it still holds.
func TestIndexShrinks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := cas.NewMemory()
		d := openDriver(t, kv, time.Hour)
		leases := d.acquire(drivertest.Names(1000)...)
		for _, l := range leases[1:] {
			d.release(l)
			synctest.Wait()
		}
		for i := range 2000 {
			d.release(d.acquire(fmt.Sprint("other-", i))...)
			synctest.Wait()
		}
		if holders, err := open(t, kv).Inspect(t.Context(), nil); err != nil || len(holders) != 1 || count(t, kv, "index/") > 12 {
			t.Errorf("got %+v, %v, with %d pages; want one holder and few pages", holders, err, count(t, kv, "index/"))
		}
	})
}

func TestWarnsOfLostData(t *testing.T) {
	for _, loss := range []string{"none", "older session", "missing session", "everything"} {
		t.Run(loss, func(t *testing.T) {
			ctx, warnings := drivertest.WarnContext(t)
			kv := cas.NewMemory()
			open(t, kv)
			before := kv.Clone()
			d := openDriver(t, kv, time.Hour)
			during := kv.Clone()
			d.renew(0)
			switch loss {
			case "older session":
				kv.Restore(during)
			case "missing session":
				kv.Restore(before)
			case "everything":
				kv.Clear()
			}
			if loss == "none" || loss == "everything" {
				d.Open(ctx, time.Hour, "")
			}
			if loss != "everything" {
				d.Renew(ctx, d.session, 0, false)
			}
			if got := len(warnings); (got == 0) != (loss == "none") || got > 0 && (<-warnings).Cause != "data" {
				t.Errorf("got %d warnings", got)
			}
		})
	}
}
