package records_test

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/once"
	"github.com/simba-go/simba/observe"
)

func entryOf(t *testing.T, s *store, name string) backend.NoteEntry {
	entries, err := s.ReadNotes(t.Context(), []string{name})
	must(t, err)
	return entries[0]
}

// putNote writes the first note of a name, as a process of v0.16 may have left it.
func putNote(t *testing.T, s *store, name, text string) {
	grant, err := s.Open(t.Context(), time.Minute, "v0.16")
	must(t, err)
	won, err := s.Acquire(t.Context(), grant.Session, []string{name}, backend.Each)
	must(t, err)
	_, _, err = s.PutNote(t.Context(), grant.Session, backend.Lease{Name: name, Token: won[0].Token}, backend.Note{Version: 1, Text: text})
	must(t, errors.Join(err, s.CloseSession(t.Context(), grant.Session)))
}

// keysOfOneBucket returns n keys of "job" that share the bucket of the key "0".
func keysOfOneBucket(n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := strconv.Itoa(i); job.BucketName("job", key) == job.BucketName("job", "0") {
			keys = append(keys, key)
		}
	}
	return keys
}

func TestRepeatedBatchRunsNoKeyAgain(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		l, keys := newStore().link(0), keysOfOneBucket(2*job.BucketKeys)
		l.basic = basic
		for _, wantRan := range []bool{true, false} {
			c := l.open(t)
			for _, key := range keys {
				wantOnce(t, c, key, wantRan)
			}
			must(t, c.Close(t.Context()))
			time.Sleep(backend.MaxNoteLifetime + time.Hour)
		}
		// With basic notes, operators learn of the keys only there.
		bucket := entryOf(t, l.store, job.BucketName("job", "0")).Note.Text
		for i, key := range keys {
			if want := basic && i >= job.BucketKeys; job.ListsKey(bucket, key) != want {
				t.Errorf("the bucket lists key %d: %t, want %t", i, !want, want)
			}
		}
	})
}

func TestKeysOfEarlierReleasesStayComplete(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		l, sum := newStore().link(0), sha256.Sum256([]byte("listed"))
		l.basic = basic
		putNote(t, l.store, job.BucketName("job", "listed"), "once "+base64.RawURLEncoding.EncodeToString(sum[:12]))
		putNote(t, l.store, job.KeyName("job", "own"), "done 0 ") // v0.16 writes this while a bucket is blocked
		for _, key := range []string{"listed", "own"} {
			result, err := l.open(t).OnceWith(t.Context(), "job", key, simba.OnceOptions{}, succeed)
			if result != (simba.OnceResult{}) || err != nil {
				t.Errorf("key %q: got %+v, %v; want a complete key without a time", key, result, err)
			}
		}
	})
}

func TestPermanentRecordSaysWhenAndWhere(t *testing.T) {
	bothKinds(t, func(t *testing.T, basic bool) {
		l, completed := newStore().link(0), time.Now()
		l.basic = basic
		_, err := l.open(t, simba.WithLabel("web-1")).Once(t.Context(), "job", "k", func(ctx context.Context, term *simba.Term) error {
			return term.SaveCheckpoint(ctx, []byte("half"))
		})
		must(t, err)
		time.Sleep(time.Minute)
		r, err := l.open(t).OnceWith(t.Context(), "job", "k", simba.OnceOptions{}, succeed)
		if r.Ran || r.By != "web-1" || !r.At.Equal(completed) || err != nil {
			t.Errorf("got %+v, %v; want the record of web-1 at %v", r, err, completed)
		}
	})
}

func TestCheckpointOfAFailedKeyExpiresWithKeep(t *testing.T) {
	const day = 24 * time.Hour
	for keep, want := range map[time.Duration]time.Duration{0: 0, time.Minute: 30 * day, 90 * day: 90 * day} {
		synctest.Test(t, func(t *testing.T) {
			s := newStore()
			run := func(wantLoaded string, result error) {
				c := s.link(0).open(t)
				_, err := c.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, func(ctx context.Context, term *simba.Term) error {
					if got, err := term.LoadCheckpoint(ctx); string(got) != wantLoaded || err != nil {
						t.Errorf("with Keep %v, the run loads %q, %v; want %q", keep, got, err, wantLoaded)
					}
					return errors.Join(term.SaveCheckpoint(ctx, []byte("half")), result)
				})
				if !errors.Is(err, result) {
					t.Fatalf("with Keep %v: got %v, want %v", keep, err, result)
				}
				must(t, c.Close(t.Context()))
			}
			wantLifetime := func(want time.Duration) {
				if got := entryOf(t, s, job.KeyName("job", "k")).Remaining; got != want {
					t.Errorf("with Keep %v, the note stays for %v, want %v", keep, got, want)
				}
			}
			run("", errBroken)
			time.Sleep(29 * day)
			run("half", errBroken)
			wantLifetime(want) // from the last save
			time.Sleep(90 * day)
			if keep == 0 {
				run("half", nil)
			} else {
				run("", nil)
			}
			wantLifetime(keep)
		})
	}
}

func TestManyPermanentKeysCauseAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStore().link(0).open(t)
		wantKept(t, c, "kept", true)
		for i := range once.ManyKeys - 1 {
			wantOnce(t, c, strconv.Itoa(i), true)
		}
		wantOnce(t, c, "0", false)
		if warnings := c.Snapshot().Warnings; len(warnings) > 0 {
			t.Fatalf("got %+v too early", warnings)
		}
		wantOnce(t, c, "last", true)
		if w := c.Snapshot().Warnings; len(w) != 1 || w[0].Cause != "growth" || !strings.Contains(w[0].Text, `"job"`) {
			t.Errorf("got %+v, want one warning about growth, with the name", w)
		}
	})
}

func TestWarningsAboutGrowthBecomeRarer(t *testing.T) {
	var growth once.Growth
	var warnings []observe.StoreWarning
	for range 8*once.ManyKeys - 1 {
		if warning, isDue := growth.Add("job"); isDue {
			warnings = append(warnings, warning)
		}
	}
	if len(warnings) != 3 || !strings.Contains(warnings[2].Text, "40000 keys") {
		t.Errorf("got %+v, want warnings at 10,000, 20,000 and 40,000 keys", warnings)
	}
}
