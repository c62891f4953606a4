package cron

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestTheSourceFollowsTheLineUntilItIsForgotten(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store virtualStore, ran *recording) {
		op := jobs.New(store.Store, simba.WithClock(store.clock))
		expect := func(want string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			list := []jobs.Job{{Name: "cron.x", Set: "cron"}}
			if err := op.AddSources(t.Context(), list); err != nil || list[0].Source != want {
				t.Errorf("got %q, %v; want %q", list[0].Source, err, want)
			}
		}
		const text = "# simba: name=x\n@daily a\n"
		m := startMachine(t, store, ran, newFile(t), text)
		expect(m.file.Path + ":2")
		m.write("@daily b\n" + text)
		expect(m.file.Path + ":3")
		m.stop()
		expect(m.file.Path + ":3")
		if _, err := op.Forget(t.Context(), "cron.x", jobs.ForgetOptions{}); err != nil {
			t.Fatal(err)
		}
		expect("")
	})
}
