package fence

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCompare(t *testing.T) {
	for name, test := range map[string]struct {
		token, highest, limit uint64
		want                  error
	}{
		"first":            {1, 0, 10, nil},
		"equal":            {7, 7, 10, nil},
		"higher":           {8, 7, 10, nil},
		"the limit":        {10, 7, 10, nil},
		"greatest":         {math.MaxUint64, math.MaxUint64, math.MaxUint64, nil},
		"lower":            {6, 7, 10, ErrStale},
		"lower by far":     {1, math.MaxUint64, math.MaxUint64, ErrStale},
		"zero":             {0, 7, 10, ErrZero},
		"zero first":       {0, 0, 10, ErrZero},
		"above the limit":  {11, 7, 10, ErrTooLarge},
		"as negative":      {math.MaxInt64 + 1, 7, math.MaxInt64, ErrTooLarge},
		"as the limit + 1": {math.MaxUint64, 0, math.MaxUint64 - 1, ErrTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			if err := Compare("x", test.token, test.highest, test.limit); !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}

func TestErrors(t *testing.T) {
	cause := errors.New("connection reset")
	for want, err := range map[string]error{
		`fence: "a" refuses the stale token 3: it has seen 5, so another owner has taken over`: &StaleError{"a", 3, 5},
		`fence: invalid token 0 for "a": want the token of a term`:                             &TokenError{"a", 0, 9},
		`fence: invalid token 12 for "a": it can store at most 9`:                              &TokenError{"a", 12, 9},
		`fence: "a" was not found, so nothing was written with the token 3`:                    &NotFoundError{"a", 3},
		`fence: unknown whether "a" was written with the token 3: connection reset`:            &UnknownError{"a", 3, cause},
	} {
		if err.Error() != want {
			t.Errorf("got  %s\nwant %s", err, want)
		}
	}
	unknown := error(&UnknownError{"a", 3, cause})
	if !errors.Is(unknown, ErrUnknown) || !errors.Is(unknown, cause) || errors.Is(unknown, ErrStale) {
		t.Error("an unknown outcome matches ErrUnknown and its cause, and nothing else")
	}
	if !errors.Is(&NotFoundError{}, ErrNotFound) {
		t.Error("a NotFoundError must match ErrNotFound")
	}
}

// TestGuardRefusesOlderWriter: of two writers, the one with the lower token writes last.
func TestGuardRefusesOlderWriter(t *testing.T) {
	var g Guard
	var file strings.Builder
	write := func(token uint64, text string) error {
		return g.Do(t.Context(), "file", token, func(context.Context) error {
			file.WriteString(text)
			return nil
		})
	}
	for _, err := range []error{write(5, "a"), write(9, "b"), write(9, "c")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	err := write(5, "stale")
	var stale *StaleError
	if !errors.As(err, &stale) || *stale != (StaleError{"file", 5, 9}) {
		t.Errorf("got %v", err)
	}
	if file.String() != "abc" || g.Highest("file") != 9 {
		t.Errorf("the file contains %q, and the highest token is %d", file.String(), g.Highest("file"))
	}
	if err := g.Check("another", 5); err != nil {
		t.Errorf("a token of one name must not affect another name: %v", err)
	}
}

// TestGuardStoresNothingForInvalidTokens: requests with invalid tokens must not use memory.
func TestGuardStoresNothingForInvalidTokens(t *testing.T) {
	var g Guard
	if err := g.Check("x", 0); !errors.Is(err, ErrZero) {
		t.Errorf("got %v", err)
	}
	if len(g.resources) != 0 || g.Highest("x") != 0 {
		t.Errorf("the guard stores %v", g.resources)
	}
}

// TestGuardMatchesModel compares the guard with a simple model, for tokens in random order.
func TestGuardMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var g Guard
		highest := map[string]uint64{}
		for range rapid.IntRange(1, 50).Draw(t, "checks") {
			name := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "name")
			token := rapid.Uint64Range(0, 20).Draw(t, "token")
			accepted := g.Check(name, token) == nil
			if want := token > 0 && token >= highest[name]; accepted != want {
				t.Fatalf("%s: token %d after %d: got accepted %v", name, token, highest[name], accepted)
			}
			if accepted {
				highest[name] = token
			}
			if g.Highest(name) != highest[name] {
				t.Fatalf("%s: got highest token %d, want %d", name, g.Highest(name), highest[name])
			}
		}
	})
}

// TestGuardConcurrentWriters: tokens of accepted writes never decrease.
func TestGuardConcurrentWriters(t *testing.T) {
	var g Guard
	var mu sync.Mutex // functions with the same token run at the same time
	var journal []uint64
	var all sync.WaitGroup
	for writer := range uint64(16) {
		all.Go(func() {
			for n := range uint64(50) {
				token := 1 + (n*7+writer*13)%97
				err := g.Do(context.Background(), "journal", token, func(context.Context) error {
					mu.Lock()
					defer mu.Unlock()
					journal = append(journal, token)
					return nil
				})
				if err != nil && !errors.Is(err, ErrStale) {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	for i := range journal[1:] {
		if journal[i+1] < journal[i] {
			t.Fatalf("token %d was written after %d", journal[i+1], journal[i])
		}
	}
	if journal[len(journal)-1] != 97 {
		t.Errorf("the last token is %d, want 97", journal[len(journal)-1])
	}
}

// TestGuardWaitsForLowerTokens: a function waits for running functions with lower tokens. Lower tokens that
// come later are refused.
func TestGuardWaitsForLowerTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Guard
		var mu sync.Mutex
		var order []string
		record := func(what string) {
			mu.Lock()
			defer mu.Unlock()
			order = append(order, what)
		}
		finish := make(chan struct{})
		do := func(token uint64, what string, fn func()) {
			if err := g.Do(t.Context(), "x", token, func(context.Context) error {
				fn()
				record(what)
				return nil
			}); err != nil {
				record(what + " refused")
			}
		}
		go do(3, "old", func() { <-finish })
		synctest.Wait()
		go do(5, "middle", func() {})
		synctest.Wait()
		go do(9, "new", func() {})
		synctest.Wait()
		do(3, "late", func() {})
		close(finish)
		synctest.Wait()
		// The guard accepted a higher token while the middle one waited.
		if got := strings.Join(order, ", "); got != "late refused, old, middle refused, new" && got != "late refused, old, new, middle refused" {
			t.Errorf("got %s", got)
		}
	})
}

// TestGuardRunsSameTokenConcurrently: functions with the same token do not wait for each other.
func TestGuardRunsSameTokenConcurrently(t *testing.T) {
	var g Guard
	err := g.Do(t.Context(), "x", 3, func(ctx context.Context) error {
		return g.Do(ctx, "x", 3, func(context.Context) error { return errors.New("inner") })
	})
	if err == nil || err.Error() != "inner" {
		t.Errorf("got %v", err)
	}
}

func TestGuardDoReturnsWhenContextEnds(t *testing.T) {
	var g Guard
	cause := errors.New("cancelled")
	err := g.Do(t.Context(), "x", 3, func(ctx context.Context) error {
		ctx, cancel := context.WithCancelCause(ctx)
		cancel(cause)
		return g.Do(ctx, "x", 4, func(context.Context) error { t.Error("the function ran"); return nil })
	})
	if !errors.Is(err, cause) || errors.Is(err, ErrStale) {
		t.Errorf("got %v", err)
	}
	if err := g.Check("x", 3); !errors.Is(err, ErrStale) {
		t.Errorf("a higher token counts, although its function did not run: %v", err)
	}
}

// TestGuardAfterPanic: Do passes a panic on, and the guard can be used afterwards.
func TestGuardAfterPanic(t *testing.T) {
	var g Guard
	func() {
		defer func() {
			if recover() != "oops" {
				t.Error("Do did not pass the panic on")
			}
		}()
		g.Do(t.Context(), "x", 3, func(context.Context) error { panic("oops") })
	}()
	ran := false
	if err := g.Do(t.Context(), "x", 4, func(context.Context) error { ran = true; return nil }); err != nil || !ran {
		t.Errorf("after a panic: %v", err)
	}
}
