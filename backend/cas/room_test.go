package cas_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// quotaKV refuses new records at a limit.
type quotaKV struct {
	*cas.Memory
	mu        sync.Mutex
	limit     int   // 0 for none
	deleteErr error // the error of each deletion at the limit
}

func (k *quotaKV) isFull() bool { return k.limit > 0 && k.Len() >= k.limit }

// fill makes the limit the current number of records.
func (k *quotaKV) fill() {
	synctest.Wait()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.limit = k.Len()
}

func (k *quotaKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if version == "" && k.isFull() {
		return "", cas.ErrFull
	}
	return k.Memory.Put(ctx, key, value, version)
}

func (k *quotaKV) Delete(ctx context.Context, key, version string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.deleteErr != nil && k.isFull() {
		return k.deleteErr
	}
	return k.Memory.Delete(ctx, key, version)
}

type purgingKV struct{ *quotaKV }

func (k purgingKV) Purge(ctx context.Context, key, version string) error {
	return k.Memory.Delete(ctx, key, version)
}

// leaveNotes leaves 100 notes that expire after a minute, and the note "lasting".
func leaveNotes(t *testing.T, kv cas.KV) *driver {
	d := openDriver(t, kv, 10*time.Second)
	d.keep(done, time.Hour, "lasting")
	for i := range 100 {
		d.keep(done, time.Minute, fmt.Sprint("key-", i))
	}
	return d
}

func TestFullStoreFreesItself(t *testing.T) {
	for name, c := range map[string]struct{ crash, purge, session bool }{
		"for a new session":      {},
		"for an acquisition":     {session: true},
		"if deletions need room": {purge: true},
		"after a crash":          {crash: true}, // the notes were not moved, and "lasting" cannot be
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				quota := &quotaKV{Memory: cas.NewMemory()}
				var kv cas.KV = quota
				if c.purge {
					kv, quota.deleteErr = purgingKV{quota}, cas.ErrFull
				}
				earlier := leaveNotes(t, kv)
				if c.crash {
					earlier.Close()
					session, _ := kv.Get(t.Context(), "session/"+earlier.session)
					kv.Delete(t.Context(), session.Key, session.Version)
				} else {
					earlier.close()
				}
				d := &driver{Store: open(t, kv), t: t}
				if c.session {
					d.open(time.Hour)
				}
				quota.fill()
				time.Sleep(2 * time.Minute)
				if !c.session {
					d.open(time.Hour)
				}
				d.keep(done, time.Minute, "new")
				synctest.Wait()
				expectNote(t, d.Store, "lasting", done)
				if n := quota.Len(); n > 15 {
					t.Errorf("%d records are left", n)
				}
			})
		})
	}
}

func TestFullStoreThatCannotBeFreedSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := &quotaKV{Memory: cas.NewMemory(), deleteErr: errors.New("deletions are forbidden")}
		leaveNotes(t, kv).close()
		kv.fill()
		store, began := open(t, kv), time.Now()
		if _, err := store.Open(t.Context(), time.Hour, ""); err != cas.ErrFull || time.Since(began) > time.Second {
			t.Errorf("before the notes have expired: got %v after %v", err, time.Since(began))
		}
		time.Sleep(2 * time.Minute)
		_, err := store.Open(t.Context(), time.Hour, "")
		if !errors.Is(err, cas.ErrFull) || !strings.Contains(err.Error(), "deletions are forbidden") {
			t.Errorf("afterwards: got %v", err)
		}
	})
}
