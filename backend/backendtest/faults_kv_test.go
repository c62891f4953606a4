package backendtest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// tableKV is a KV as a user would write it, with one of the variations that its methods name.
type tableKV struct {
	variation string
	mu        sync.Mutex
	rows      map[string]cas.Entry
}

func (k *tableKV) has(variation string) bool { return k.variation == variation }

// send stands for the way to the server.
func (k *tableKV) send(ctx context.Context) error {
	switch {
	case k.has("needs no context"):
		return nil
	case k.has("ignores its context"):
		time.Sleep(time.Millisecond)
		return nil
	case k.has("reports an error as a conflict") && ctx.Err() != nil:
		return cas.ErrChanged
	}
	return ctx.Err()
}

func (k *tableKV) Get(ctx context.Context, key string) (cas.Entry, error) {
	err := k.send(ctx)
	if err != nil && k.has("reports an error as a missing record") {
		return cas.Entry{}, nil
	}
	if k.has("folds case") {
		key = strings.ToLower(key)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rows[key], err
}

func (k *tableKV) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	version, err := k.write(ctx, key, value, version)
	if err == nil && k.has("reads its version back") {
		e, err := k.Get(ctx, key)
		return e.Version, err
	}
	return version, err
}

func (k *tableKV) write(ctx context.Context, key string, value []byte, version string) (string, error) {
	if err := k.send(ctx); err != nil {
		return "", err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	old, exists := k.rows[key]
	if old.Version != version && (exists || !k.has("recreates a deleted record")) {
		return "", cas.ErrChanged
	}
	e := cas.Entry{Key: key, Value: value, Version: rand.Text()}
	switch {
	case k.has("counts versions for each record"):
		n, _ := strconv.Atoi(version)
		e.Version = strconv.Itoa(n + 1)
	case k.has("makes versions of the time"):
		e.Version = fmt.Sprint(time.Now().Unix())
	case k.has("hashes values"):
		e.Version = fmt.Sprintf("%x", sha256.Sum256(value))
	case k.has("compares and writes in two steps"):
		k.mu.Unlock()
		time.Sleep(time.Millisecond)
		k.mu.Lock()
	}
	k.rows[key] = e
	return e.Version, nil
}

func (k *tableKV) Delete(ctx context.Context, key, version string) error {
	if err := k.send(ctx); err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.rows[key].Version != version && !k.has("deletes any version") {
		return cas.ErrChanged
	}
	delete(k.rows, key)
	return nil
}

func (k *tableKV) List(ctx context.Context, prefix string) (entries []cas.Entry, err error) {
	err = k.send(ctx)
	if !k.has("does not escape a prefix") {
		prefix = regexp.QuoteMeta(prefix)
	}
	pattern := regexp.MustCompile("^" + prefix)
	k.mu.Lock()
	defer k.mu.Unlock()
	for key, e := range k.rows {
		if pattern.MatchString(key) {
			entries = append(entries, e)
		}
	}
	if k.has("lists one page") {
		entries = entries[:min(len(entries), 1024)]
	}
	return entries, err
}

// wrongOptions has a fault in each optional interface.
type wrongOptions struct{ *cas.Memory }

func (k wrongOptions) ListPage(ctx context.Context, prefix, cursor string, limit int) ([]cas.Entry, string, error) {
	return k.Memory.ListPage(ctx, strings.TrimSuffix(prefix, "_"), cursor, limit)
}

func (k wrongOptions) Watch(ctx context.Context, _ string, changed func(cas.Entry)) error {
	return k.Memory.Watch(ctx, "other/", changed)
}

func (k wrongOptions) Age(ctx context.Context, key, version string) (time.Duration, error) {
	age, err := k.Memory.Age(ctx, key, version)
	return age + time.Minute, err // by a client's clock that is ahead
}

func (k wrongOptions) Now(context.Context) (time.Time, time.Duration, error) {
	return time.Unix(1, 0), 0, nil
}

func (k wrongOptions) Size(context.Context) (cas.Size, error) {
	return cas.Size{}, errors.ErrUnsupported
}

func (k wrongOptions) Purge(ctx context.Context, key, _ string) error {
	e, _ := k.Get(ctx, key)
	return k.Delete(ctx, key, e.Version)
}

func kvConfig(variation string) Config {
	return Config{Open: func(tb testing.TB) Store {
		var kv cas.KV = &tableKV{variation: variation, rows: make(map[string]cas.Entry)}
		if variation == "wrong options" {
			kv = wrongOptions{cas.NewMemory()}
		}
		store := cas.New(kv)
		tb.Cleanup(func() { store.Close() })
		return Store{Driver: struct{ *cas.Store }{store}}
	}}
}

func TestEachKVCheckNamesItsRule(t *testing.T) {
	found := make(map[string]bool)
	for _, f := range []struct{ variation, check, rule string }{
		{"folds case", "KVKeepsRecords", "keys are exact"},
		{"deletes any version", "KVComparesVersions", "Delete must refuse"},
		{"recreates a deleted record", "KVDeletedStaysDeleted", "must not recreate"},
		{"counts versions for each record", "KVVersionsNeverReturn", "even after a Delete"},
		{"makes versions of the time", "KVVersionsNeverReturn", "made of the time"},
		{"reads its version back", "KVPutReturnsItsOwnVersion", "a second request"},
		{"lists one page", "KVListsManyRecords", "first page"},
		{"compares and writes in two steps", "KVWritesAreAtomic", "must be atomic"},
		{"does not escape a prefix", "KVListsByPrefix", "escape it"},
		{"reports an error as a conflict", "KVErrorsAreNotAnswers", "only for a different version"},
		{"reports an error as a missing record", "KVErrorsAreNotAnswers", "a failed read"},
		{"ignores its context", "KVCancelledCallsDoNotWait", "its context"},
		{"wrong options", "KVPager", "escape it"},
		{"wrong options", "KVNotifier", "Watch reports"},
		{"wrong options", "KVAger", "the server's clock"},
		{"wrong options", "KVClock", "during the call"},
		{"wrong options", "KVSizer", "an estimate"},
		{"wrong options", "KVPurger", "a later version"},
	} {
		found[f.check] = true
		t.Run(f.check+" "+f.variation, func(t *testing.T) {
			t.Parallel()
			config := kvConfig(f.variation)
			config.Patience = 2 * shortPatience
			if got := runCheck(t, f.check, config); !strings.Contains(got, f.rule) {
				t.Errorf("got %q, want a failure with %q", got, f.rule)
			}
		})
	}
	for _, c := range kvChecks() {
		if !found[c.name] {
			t.Errorf("no fault is found by %s", c.name)
		}
	}
}

func TestCorrectKVsPass(t *testing.T) {
	for _, variation := range []string{"hashes values", "needs no context"} {
		for _, c := range kvChecks() {
			t.Run(variation+"/"+c.name, func(t *testing.T) { c.run(newSuite(t, kvConfig(variation))) })
		}
	}
}
