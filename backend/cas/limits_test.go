package cas_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// A group inspects its partitions in batches.
func TestInspectionInBatchesIsLinear(t *testing.T) {
	for _, n := range []int{1000, 2000, 5000} {
		synctest.Test(t, func(t *testing.T) {
			kv, names := &countingKV{KV: cas.NewMemory()}, drivertest.Names(n)
			d := openDriver(t, kv, time.Hour)
			synctest.Wait()
			d.acquire(names...)
			d.renew(0)
			before := kv.reads.Load() + kv.listed.Load()
			for batch := range slices.Chunk(names, backend.MaxBatch) {
				if holders, err := d.Inspect(t.Context(), batch); err != nil || !holders[0].Held {
					t.Fatalf("the first lease of a batch is not held: %v", err)
				}
			}
			if read := kv.reads.Load() + kv.listed.Load() - before; read > int64(n+n/10) {
				t.Errorf("inspecting %d leases read %d records", n, read)
			}
		})
	}
}

// stubbornKV refuses all writes on demand, as a server does that does not understand a condition.
type stubbornKV struct {
	cas.KV
	refusing atomic.Bool
	refused  atomic.Int64
}

const tooManyWrites = 100

func (k *stubbornKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	if k.refusing.Load() && k.refused.Add(1) < tooManyWrites {
		return "", cmp.Or(ctx.Err(), cas.ErrChanged)
	}
	return k.KV.Put(ctx, key, value, version)
}

func TestRetriesBackOff(t *testing.T) {
	for _, call := range []string{"Open", "Renew", "Acquire", "Release", "PutNote", "Take"} {
		synctest.Test(t, func(t *testing.T) {
			kv := &stubbornKV{KV: cas.NewMemory()}
			d := openDriver(t, kv, time.Hour)
			held := d.acquire("a")
			kv.refusing.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			var err error
			switch call {
			case "Open":
				_, err = d.Open(ctx, time.Hour, "")
			case "Renew":
				_, err = d.Renew(ctx, d.session, 0, false)
			case "Acquire":
				_, err = d.Acquire(ctx, d.session, []string{"b"}, backend.Each)
			case "Release":
				err = d.Release(ctx, d.session, held)
			case "PutNote":
				_, _, err = d.PutNote(ctx, d.session, held[0], backend.Note{Version: 1})
			case "Take":
				_, _, err = d.Take(ctx, d.session, backend.Holder{Name: "a", Session: d.session, Token: held[0].Token})
			}
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s returned %v after %d writes, want a timeout before %d", call, err, kv.refused.Load(), tooManyWrites)
			}
		})
	}
}

// Whatever the records contain, a call returns values within their limits, or a short error.
func FuzzRecords(f *testing.F) {
	const format = `{"format":2,"oldest_client":1}`
	f.Add(`{"token":5,"session":"S","waiting":["T"]}`, `{"lease_ns":9223372036854775807}`, `{}`, format)
	f.Add(`{"token":9007199254740991,"note":{"version":1}}`, `{}`, `{}`, format)
	f.Add(`{"token":18446744073709551615}`, `{}`, `{}`, format)
	f.Add(`{"created":true}`, `{}`, `{"token_floor":9007199254740991}`, format)
	f.Add(`{"token":1`+strings.Repeat("0", 2000)+`}`, `null`, `{}`, format)
	f.Add(`{"note":{"version":1,"text":"`+strings.Repeat("x", 2000)+`"}}`, `[]`, `{}`, format)
	f.Fuzz(func(t *testing.T, lease, session, state, format string) {
		kv := cas.NewMemory()
		for key, value := range map[string]string{"lease/a": lease, "session/S": session, "store/state": state, "store/format": format} {
			overwrite(t, kv, key, value)
		}
		store := cas.New(kv)
		defer store.Close()
		var outcomes []backend.Outcome
		grant, err := store.Open(t.Context(), time.Hour, "")
		if err == nil {
			outcomes, err = store.Acquire(t.Context(), grant.Session, []string{"a"}, backend.EachOrQueue)
		}
		if err != nil {
			if len(err.Error()) > 1000 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
			return
		}
		o := outcomes[0]
		note, _, _ := store.PutNote(t.Context(), grant.Session, backend.Lease{Name: "a", Token: o.Token}, backend.Note{})
		if max(o.Token, o.Holder.Token, note.Version) > backend.MaxToken || len(note.Text) > backend.MaxNote || o.Holder.Remaining < 0 {
			t.Errorf("got %+v with the note %+v", o, note)
		}
	})
}
