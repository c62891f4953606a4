package main

import (
	"context"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_RESUME"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestHandoverFinishesTheCurrentMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		var saved int
		_, err := p.Run("orders", func(ctx context.Context, term *simba.Term) error {
			_ = consume(ctx, 0, term)
			return load(term.Context(), term, &saved)
		})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(400 * time.Millisecond) // the second message is under way
		if err := p.Close(t.Context()); err != nil || saved != 2 {
			t.Errorf("got the offset %d and the error %v, want 2", saved, err)
		}
	})
}

// TestResumesAfterKill: across two processes, each step repeats the last one or follows it.
func TestResumesAfterKill(t *testing.T) {
	testtier.Long(t) // waits for a lease to expire
	dir, last := t.TempDir(), make(map[string]int)
	for range 2 {
		cmd := testprocess.Self(roleVariable + "=1")
		cmd.Dir = dir
		p, steps, killed := testprocess.Start(t, cmd), make(map[string]int), false
		defer time.AfterFunc(testprocess.Timeout, p.Kill).Stop()
		for line, ok := p.Next(); ok; line, ok = p.Next() {
			var name, what string
			var number int
			if _, err := fmt.Sscan(line, &name, &what, &number); err != nil {
				continue // the process id
			}
			if number != last[name] && number != last[name]+1 {
				t.Errorf("%s: %s %d follows %d", name, what, number, last[name])
			}
			last[name] = number
			if steps[name]++; min(steps["report"], steps["orders:0"], steps["orders:1"]) >= 3 {
				p.Kill()
				killed = true
			}
		}
		if err := p.Wait(); !killed {
			t.Fatalf("the process has ended with %v after the steps %v", err, steps)
		}
	}
}
