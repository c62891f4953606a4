package patterns

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

func TestTicksRunOnceOnReplicasThatAreFrozenBetweenRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		var got []string
		call := func(p *simbatest.Process, tick string, result error) {
			time.Sleep(time.Minute) // the sessions expire
			p.Resume()
			defer p.Pause()
			request, answer := httptest.NewRequest(http.MethodPost, "/", nil), httptest.NewRecorder()
			request.Header.Set("X-CloudScheduler-ScheduleTime", tick)
			onTick(p.Client, "report", func(ctx context.Context, _ *simba.Term) error {
				time.Sleep(3 * time.Second)
				got = append(got, "run "+tick)
				return errors.Join(result, ctx.Err())
			})(answer, request)
			got = append(got, fmt.Sprint(answer.Code))
		}
		a.Pause()
		b.Pause()
		call(a, "03:00", errors.New("the vendor is down"))
		call(b, "03:00", nil)
		call(a, "03:00", nil)
		call(a, "04:00", nil)
		call(b, "", nil)
		want(t, got, "run 03:00", "503", "run 03:00", "200", "200", "run 04:00", "200", "400")
	})
}
