package eventlog

import "time"

// setEvent is an event of a set of schedules, for the log only.
type setEvent interface {
	logTo(l *eventLog, now time.Time)
}

// EntryRefused says that an entry is invalid.
type EntryRefused struct {
	Name string // of the job
	Err  error  // its problems
}

func (e EntryRefused) logTo(l *eventLog, _ time.Time) {
	l.log.Error("simba: an entry of a set of schedules is invalid", "name", e.Name, "err", e.Err)
}

// JobRetired says that a job was marked as removed.
type JobRetired struct{ Name string }

func (e JobRetired) logTo(l *eventLog, _ time.Time) {
	l.log.Info("simba: no process lists the job any more, so it counts as removed", "name", e.Name)
}

// UpkeepFailed says that a round of a set has failed.
type UpkeepFailed struct {
	Set string // its name
	Err error  // of a call to the store
}

func (e UpkeepFailed) logTo(l *eventLog, now time.Time) {
	const message = "simba: a set of schedules cannot spread its jobs or mark removed ones; the jobs continue"
	l.warnLimited(now, warning{message, clientWide}, "set", e.Set, "err", e.Err)
}
