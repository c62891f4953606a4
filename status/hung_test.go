package status_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
	"github.com/simba-go/simba/status"
)

// The process of a function that has not returned must not look like an ordinary standby.
func TestFunctionThatHasNotReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := simbatest.New(t).Start("a")
		page, wake := status.Page(p.Client), make(chan struct{})
		isShown := func() bool {
			state, _, _ := strings.Cut(get(page, "/").Body.String(), "Recent events")
			return strings.Contains(state, "<strong>outbox</strong> has not returned")
		}
		e, err := p.Run("outbox", func(context.Context, *simba.Term) error { <-wake; return nil })
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitTerm("outbox")
		expectProbe(t, status.NotHung(p.Client), "")
		if err := e.StepDown(t.Context(), 0); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Hour)
		expectProbe(t, status.Live(p.Client), "")
		expectProbe(t, status.NotHung(p.Client), `the function of "outbox" has not returned, although its term has ended`)
		if json := get(page, "/?format=json").Body.String(); !isShown() || !strings.Contains(json, `"hung": [`) {
			t.Errorf("the page does not show the function:\n%s", json)
		}
		close(wake)
		synctest.Wait()
		expectProbe(t, status.NotHung(p.Client), "")
		if isShown() {
			t.Error("the page shows a function that has returned")
		}
	})
}
