package simbatest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func ExampleWithTick() {
	night := time.Date(2027, time.March, 1, 3, 0, 0, 0, time.UTC)
	tick := simba.TickOf(simbatest.WithTick(context.Background(), simba.Tick{Time: night}))
	fmt.Println(tick.Time, tick.Attempt)
	// Output: 2027-03-01 03:00:00 +0000 UTC 1
}

// sendReport is the function of a job.
func sendReport(ctx context.Context, t *simba.Term) error {
	if err := t.EnsureValid(time.Minute); err != nil {
		return err
	}
	return t.SaveCheckpoint(ctx, []byte(simba.TickOf(ctx).Time.Format(time.DateTime)))
}

func TestJobCanBeCalledDirectly(t *testing.T) {
	var term *simba.Term
	test := func(t *testing.T) {
		term = simbatest.NewTerm(t, "report")
		night := time.Date(2027, time.March, 1, 3, 0, 0, 0, time.FixedZone("", 3600))
		if err := sendReport(simbatest.WithTick(t.Context(), simba.Tick{Time: night}), term); err != nil {
			t.Fatal(err)
		}
		saved, err := term.LoadCheckpoint(t.Context())
		if string(saved) != "2027-03-01 02:00:00" || term.Name() != "report" || term.Token() == 0 {
			t.Errorf("%v has the checkpoint %q, %v", term, saved, err)
		}
	}
	t.Run("real time", test)
	if term.Valid() {
		t.Error("the term has outlived its test")
	}
	synctest.Test(t, test)
}
