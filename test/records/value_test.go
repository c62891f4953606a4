package records_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// sendOnce asks for the key "k" with a function that returns value.
func sendOnce(t *testing.T, c *simba.Client, value string) (simba.OnceResult, error) {
	return c.OnceValue(t.Context(), "job", "k", simba.OnceOptions{Keep: keep},
		func(context.Context, *simba.Term) (string, error) { return value, nil })
}

func TestRepeatedCallGetsTheFirstResult(t *testing.T) {
	for name, value := range map[string]string{
		"text": "mail 4711", "empty": "", "largest": strings.Repeat("\xff\x00", simba.MaxResult/2),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStore()
				a := s.link(time.Second).open(t, simba.WithLabel(strings.Repeat("é", 120)))
				callers := []*simba.Client{a, a, a, s.link(time.Second).open(t)}
				var runs atomic.Int32
				together(len(callers), func(i int) {
					result := value
					if i > 0 {
						time.Sleep(time.Duration(i) * time.Second)
						result = "later"
					}
					r, err := sendOnce(t, callers[i], result)
					if r.Ran {
						runs.Add(1)
					}
					if err != nil || r.Value != value || r.At.IsZero() || !strings.HasPrefix(r.By, "ééé") {
						t.Errorf("caller %d got %+v, %v", i, r, err)
					}
				})
				if runs.Load() != 1 {
					t.Errorf("the function has run %d times", runs.Load())
				}
				if r := wantKept(t, a, "k", false); r.Value != value {
					t.Errorf("OnceWith got %q", r.Value)
				}
			})
		})
	}
}

func TestResultIsWrittenWithItsRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newStore().link(0)
		var writes atomic.Int32
		l.intercept = func(x backend.NoteExchange) (_, _ error) {
			writes.Add(int32(len(x.Writes)))
			return nil, nil
		}
		_, err := sendOnce(t, l.open(t), "mail-4711")
		if err != nil || writes.Load() != 1 {
			t.Errorf("got %v after %d writes, want one", err, writes.Load())
		}
	})
}

func TestResultThatIsTooLargeCompletesItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, large := newStore().link(0).open(t), strings.Repeat("x", simba.MaxResult+1)
		const want = `simba: the key is complete, but its result was not saved: ` +
			`the result for key "k" of "job" has 701 bytes; want at most 700`
		r, err := sendOnce(t, c, large)
		if !r.Ran || r.Value != large || !errors.Is(err, simba.ErrNoResult) || err.Error() != want {
			t.Errorf("the first call got %.60v, %v", r, err)
		}
		r, err = sendOnce(t, c, "small")
		if r.Ran || r.Value != "" || !errors.Is(err, simba.ErrNoResult) || err.Error() != want {
			t.Errorf("the second call got %+v, %v", r, err)
		}
		wantKept(t, c, "k", false)
	})
}

func TestKeyWithoutAResultIsNoEmptyResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept, plain := newStore().link(0).open(t), newStore().link(0).open(t)
		wantKept(t, kept, "k", true)
		wantOnce(t, plain, "k", true)
		for _, c := range []*simba.Client{kept, plain} {
			if r, err := sendOnce(t, c, "late"); r.Ran || r.Value != "" || !errors.Is(err, simba.ErrNoResult) {
				t.Errorf("got %+v, %v", r, err)
			}
		}
	})
}

func TestFailedRunSavesNoResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newStore().link(0).open(t)
		fail := func(context.Context, *simba.Term) (string, error) { return "half", errBroken }
		r, err := c.OnceValue(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, fail)
		if r.Value != "" || !errors.Is(err, errBroken) || errors.Is(err, simba.ErrNoResult) {
			t.Errorf("the failed run got %+v, %v", r, err)
		}
		if r, err = c.OnceValue(t.Context(), "job", "k", simba.OnceOptions{}, fail); r.Ran || err == nil {
			t.Errorf("a call without Keep got %+v, %v", r, err)
		}
		if r, err = c.OnceValue(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, nil); r.Ran || err == nil {
			t.Errorf("a call without a function got %+v, %v", r, err)
		}
		if r, err = sendOnce(t, c, "whole"); !r.Ran || r.Value != "whole" || err != nil {
			t.Errorf("the next run got %+v, %v", r, err)
		}
	})
}

func TestKeyInProgressIsTheSameErrorOnEachReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		a, b := s.link(0).open(t, simba.WithLabel("web-1")), s.link(0).open(t)
		holderAfter := func(c *simba.Client, wait time.Duration) simba.Holder {
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			_, err := c.OnceWith(ctx, "job", "k", simba.OnceOptions{Keep: keep}, succeed)
			held, ok := errors.AsType[*simba.HeldError](err)
			if !ok || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want a *HeldError after the deadline", err)
				return simba.Holder{}
			}
			held.Holder.Remaining = 0
			return held.Holder
		}
		go a.OnceWith(t.Context(), "job", "k", simba.OnceOptions{Keep: keep}, func(context.Context, *simba.Term) error {
			time.Sleep(10 * time.Second)
			return nil
		})
		time.Sleep(time.Second)
		same, other := holderAfter(a, time.Second), holderAfter(b, time.Second)
		if same != other || same.Label != "web-1" {
			t.Errorf("the same replica names the holder %+v, and a different one %+v", same, other)
		}
		// A caller waits behind one of its own client, which waits for the other replica.
		together(2, func(i int) {
			time.Sleep(time.Duration(i) * time.Second)
			holderAfter(b, time.Duration(3-2*i)*time.Second)
		})
		time.Sleep(time.Minute)
	})
}

func TestSummarySaysWhereAKeyHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		c := s.link(0).open(t, simba.WithLabel("web-1"))
		c.Once(t.Context(), "job", "invoice 7", func(context.Context, *simba.Term) error { return errBroken })
		must(t, c.Close(t.Context()))
		entries, err := s.ReadNotes(t.Context(), []string{job.SummaryName("job")})
		must(t, err)
		got, _ := job.ParseSummary(entries[0].Note.Text)
		if !got.IsFailing() || got.FailedBy != "web-1" || got.FailedKey != "invoice 7" || got.Error != "broken" {
			t.Errorf("the summary is %+v", got)
		}
	})
}
