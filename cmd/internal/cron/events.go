package cron

import (
	"fmt"
	"strings"
	"time"

	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// reportEvent reports the times of a line that get no complete run.
func (s *Service) reportEvent(r observe.Record) {
	at := func(tick int64) string { return time.Unix(0, tick).UTC().Format(time.RFC3339) }
	switch e := r.Event.(type) {
	case observe.TicksSkipped:
		s.Log.Warn("simba: times of the job have passed during a run, a pause or an outage, "+
			"and one run makes up for all of them", "name", e.Name, "skipped", e.Ticks)
	case observe.TickMissed:
		s.notifyByName(e.Name, "a run was dropped, because it was %v late; see start-within", human.Duration(e.Late))
	case observe.RunInterrupted:
		why := "it was stopped, or its process died"
		if e.Deaths > 0 {
			why = "the job may be what kills its process"
		}
		s.notifyByName(e.Name, "the run for %s was interrupted: %s", at(e.Tick), why)
	case observe.TickAbandoned:
		s.notifyByName(e.Name, "the run for %s was given up after attempt %d", at(e.Tick), e.Attempts)
	}
}

// reportWait says why a time does not start. The log of the client omits that by default.
func (s *Service) reportWait(r observe.Record) {
	if e, ok := r.Event.(observe.TickWaits); ok {
		s.Log.Info("simba: the job waits for the late run of an earlier time",
			"name", e.Name, "tick", time.Unix(0, e.Tick).UTC(), "for", e.For)
	}
}

// notifyByName is like notify, for the name of a job in the store.
func (s *Service) notifyByName(name, format string, args ...any) {
	t := s.table.Load()
	name = strings.TrimPrefix(name, job.InSet(t.file.Name, ""))
	for _, j := range t.Jobs {
		if j.Name == name {
			s.notify(t, j, fmt.Sprintf(format, args...))
		}
	}
}
