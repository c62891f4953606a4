package status_test

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/status"
)

func TestPastErrorHasItsTimeAndIsNotRed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		page := status.Page(p.Client)
		var started sync.Map
		failsOnce := func(ctx context.Context, term *simba.Term) error {
			if _, again := started.LoadOrStore(term.Name(), true); !again {
				time.Sleep(90 * time.Second)
				return errors.New("disk full")
			}
			<-ctx.Done()
			return nil
		}
		p.Run("recovered", failsOnce)
		p.Run("held", failsOnce, simba.OnFailure(simba.Hold))
		p.Share("feeds", 1, func(ctx context.Context, _ int, term *simba.Term) error { return failsOnce(ctx, term) })
		time.Sleep(8 * time.Minute)
		got := get(page, "/").Body.String()
		for _, start := range []string{`recovered<small class="past">`, `held<small class="error">`, `<p class="past">`} {
			if !regexp.MustCompile(start + `[^<]*disk full \(at <time datetime="[^"]*:\d[16]:3\d`).MatchString(got) {
				t.Errorf("the page lacks %s with the error and its time", start)
			}
		}
		if regexp.MustCompile(`<p class="error">partition`).MatchString(got) {
			t.Error("the group's error is red")
		}
	})
}
