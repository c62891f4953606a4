package crashloop_test

import (
	"errors"
	"testing"
	"time"
)

func TestWhatCountsAfterTwoDeaths(t *testing.T) {
	for name, c := range map[string]struct {
		beforeKill func(f *fleet, s start)
		want       int
	}{
		"almost a minute of work": {func(*fleet, start) { time.Sleep(58 * time.Second) }, 3},
		"a minute of work":        {func(*fleet, start) { time.Sleep(time.Minute) }, 0},
		"a return":                {func(_ *fleet, s start) { s.result <- nil }, 0},
		"an error":                {func(_ *fleet, s start) { s.result <- errors.New("bad") }, 0},
		"a panic":                 {func(_ *fleet, s start) { s.result <- errPanic }, 2},
		"a stall":                 {func(_ *fleet, s start) { s.term.Watchdog(time.Millisecond) }, 3},
		"a deployment":            {func(f *fleet, s start) { s.by.Close(f.Context()) }, 2},
		"the beginning of Close":  {func(f *fleet, s start) { go s.by.Close(f.Context()) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				f.flush = 2 * time.Second
				f.startAndKill(2)
				s := f.next(0, takeover)
				c.beforeKill(f, s)
				time.Sleep(20 * time.Millisecond) // less than the back-off after an error
				f.replace(s.by)
				time.Sleep(takeover)
				f.wantDeaths(c.want)
			})
		})
	}
}

func TestOutagesAreNoDeaths(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.add()
		f.add()
		for i := range 6 {
			f.next(0, takeover)
			f.wantDeaths(0)
			for _, p := range f.replicas {
				p.Disconnect()
			}
			time.Sleep(30 * time.Second)
			f.replicas[i%2].Reconnect() // it leads next
			time.Sleep(10 * time.Second)
			f.replicas[1-i%2].Reconnect()
		}
	})
}

func TestOwnersThatAreCutOffInTurnAreNotSlowed(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.add()
		f.add()
		for range 8 {
			s := f.next(0, takeover)
			s.by.Pause()
			time.Sleep(takeover)
			s.by.Resume()
			time.Sleep(5 * time.Second)
		}
		f.wantLines(hint, 0)
	})
}

func TestARemovedLeaseIsNoDeath(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.add()
		f.add()
		for range 8 {
			f.next(0, takeover)
			time.Sleep(10 * time.Second)
			f.cluster.RemoveLease("mailer")
		}
		f.wantLines(hint, 0)
	})
}

func TestOpenStartCountsForAnHour(t *testing.T) {
	for off, want := range map[time.Duration]int{59 * time.Minute: 3, 61 * time.Minute: 0} {
		withFleet(t, func(f *fleet) {
			f.startAndKill(2)
			f.next(0, takeover)
			for _, p := range f.replicas {
				p.Crash()
			}
			time.Sleep(off)
			f.add()
			time.Sleep(time.Second)
			f.wantDeaths(want)
		})
	}
}
