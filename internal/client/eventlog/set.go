package eventlog

import (
	"github.com/simba-go/simba/internal/client/notice"
	"github.com/simba-go/simba/internal/job/purge"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/observe"
)

// EntryRefused says that an entry of a set is invalid. It is an event for the log only.
type EntryRefused struct {
	Name string // of the job
	Err  error  // its problems
}

// setEvent logs an event about a set of schedules.
func (l *eventLog) setEvent(r observe.Record) {
	switch e := r.Event.(type) {
	case EntryRefused:
		l.log.Error("simba: an entry of a set of schedules is invalid", "name", e.Name, "err", e.Err)
	case scheduleset.Retired:
		l.log.Info("simba: no process lists the job any more, so it counts as removed", "name", e.Name)
	case scheduleset.PauseEnded:
		l.log.Info("simba: the pause of the set has ended, because all its remaining jobs were resumed", "set", e.Set)
	case scheduleset.ListsDiffer:
		l.log.Warn("simba: the processes of a set have different lists; a different one runs a job that this one does not list",
			"set", e.Set, "name", e.Name, "holder", e.Holder, "jobs", e.Jobs,
			"advice", "let each process read the list from the same place, and call Update regularly")
	case purge.Deleted:
		notice.Log(l.log, "simba: deleted the records of removed jobs", "set", e.Set, "jobs", e.Jobs)
	case purge.Failed:
		l.log.Warn("simba: cannot delete or update the records of a removed job; trying again later",
			"name", e.Name, "err", e.Err)
	case scheduleset.RoundFailed:
		const message = "simba: a set of schedules cannot spread its jobs or mark removed ones; the jobs continue"
		l.callFailed(r, warning{message, clientWide}, "set", e.Set, "err", e.Err)
	}
}
