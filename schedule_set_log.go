package simba

import "time"

// setEvent is an event of a [ScheduleSet], for the log only.
type setEvent interface {
	logTo(l *eventLog, now time.Time)
}

func (s *ScheduleSet) log(event setEvent) {
	s.client.events.logs.put(queuedEvent{time.Now(), &aboutClient, event})
}

// entryRefused says that an entry is invalid.
type entryRefused struct {
	name string
	err  error
}

func (e entryRefused) logTo(l *eventLog, _ time.Time) {
	l.log.Error("simba: an entry of a set of schedules is invalid", "name", e.name, "err", e.err)
}

// jobRetired says that a job was marked as removed.
type jobRetired struct{ name string }

func (e jobRetired) logTo(l *eventLog, _ time.Time) {
	l.log.Info("simba: no process lists the job any more, so it counts as removed", "name", e.name)
}

// upkeepFailed says that a round of [setUpkeep] has failed.
type upkeepFailed struct {
	set string
	err error
}

func (e upkeepFailed) logTo(l *eventLog, now time.Time) {
	const message = "simba: a set of schedules cannot spread its jobs or mark removed ones; the jobs continue"
	l.warnLimited(now, warning{message, clientWide}, "set", e.set, "err", e.err)
}
