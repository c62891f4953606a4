package jobs

import (
	"cmp"
	"math"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// evidence is all that the store has about one job. A pointer is nil if there is no such record.
type evidence struct {
	name   string
	holder backend.Holder

	tick    *schedule.Moment // the last one of a durable schedule that needs no run any more
	record  *schedule.Record
	line    *crontabLine
	summary *job.Summary
	period  *job.PeriodRun
	runner  backend.Holder // of the key of period
	hasKeys bool           // Once has buckets

	control  job.Control
	pause    Pause     // the one in force, which may be that of the group or the set
	setPause Pause     // even if the job is exempt
	resumed  time.Time // when the last pause ended
	skip     time.Time // runs that were due by then were skipped by an operator

	isPartition bool
	isSurplus   bool  // the group has fewer partitions by now
	partitions  []Job // of a group
	lostMembers bool  // the last member of that group has gone without leaving
}

// job returns the job of a name.
func (n notes) job(name string, holders map[string]backend.Holder, now time.Time) Job {
	e := n.evidence(name, holders, now)
	for _, partition := range n.leases(name)[1:] {
		e.partitions = append(e.partitions, derive(n.evidence(partition, holders, now), now))
	}
	e.lostMembers = n.hasLostMembers(name, holders)
	return derive(e, now)
}

// markKeys notes that Once has completed keys of name. One entry stands for all its buckets.
func (n notes) markKeys(name string) { n[job.BucketName(name, "")] = backend.Note{Text: "keys"} }

// evidence parses the notes of a job, without those of its partitions.
func (n notes) evidence(name string, holders map[string]backend.Holder, now time.Time) evidence {
	e := evidence{name: name, holder: holders[name]}
	e.addLine(n, holders)
	e.hasKeys = n[job.BucketName(name, "")].Text != ""
	if tick, ok := job.ParseTick(n[name].Text); ok {
		e.tick = new(schedule.Moment(tick))
	}
	record, hasRecord := schedule.ParseRecord(n[job.RunsName(name)].Text)
	e.addPauses(n.switches(name, record.Set), n.groupOf(name), now)
	if hasRecord {
		e.record = &record
		if record.InFirstDelay { // the schedule is durable, and may have no tick yet
			record.Volatile = false
			e.tick = cmp.Or(e.tick, new(schedule.Moment))
		}
	}
	if period, ok := job.ParsePeriodRun(n[job.PeriodName(name)].Text); ok {
		e.period, e.runner = &period, holders[job.KeyName(name, period.Key)]
	}
	summary, ok := job.ParseSummary(n[job.SummaryName(name)].Text)
	if ok && (e.period != nil || !summary.IsObsolete(now.UnixMilli())) {
		e.summary = &summary
	}
	if g := n.groupOf(name); g != "" {
		lease, _ := group.ParseName(name)
		e.isPartition, e.isSurplus = true, lease.Number >= n.partitions(g)
	}
	return e
}

// addPauses adds what operators have done to the job, and to its set or its group.
func (e *evidence) addPauses(s job.Switches, group string, now time.Time) {
	p := s.At(now.UnixMilli())
	e.control, e.resumed, e.skip = s.Own, fromMilli(p.Ended), fromMilli(p.Skip)
	e.control.Skip = p.Skip
	if ofSet := s.PauseOfSet(now.UnixMilli()); ofSet.ID != 0 {
		e.setPause = pauseOf(ofSet)
		e.setPause.Set, e.setPause.Confirmed = s.Set, true
	}
	if !p.IsPaused() {
		return
	}
	e.pause = pauseOf(p.First())
	e.pause.Confirmed = !e.holder.Held || obeys(e.holder, s.Own.Confirmed, p.First().ID)
	if p.Own.ID == 0 {
		e.pause.Group, e.pause.Set = group, s.Set
	} else {
		e.pause.Doubtful = p.Own.Doubtful
	}
}

// resumeSeen returns by when the leader knows that the last pause has ended. That takes up to a renew
// interval, and a healthy leader's lease has at least as long left.
func (e evidence) resumeSeen() time.Time { return e.resumed.Add(e.holder.Remaining) }

// isSchedule reports whether a schedule has left its records, and no task has replaced it since.
func (e evidence) isSchedule() bool {
	if e.summary != nil && e.record != nil && e.summary.Token > e.record.Writer {
		return false
	}
	return e.tick != nil || e.record != nil && e.record.Volatile
}

// hasOrphanedRun reports whether the record has a run without a result, whose process does not lead.
// A record may lack its writer. A greater token is newer than the holder that was read.
func (e evidence) hasOrphanedRun() bool {
	if e.line != nil {
		_, found := e.line.orphan()
		return found
	}
	r := e.record
	return r != nil && r.Running && (!e.holder.Held || r.Writer != 0 && r.Writer < e.holder.Token)
}

// periodKey returns the key that simba once --per has saved for its last run, or "".
func (n notes) periodKey(name string) string {
	run, _ := job.ParsePeriodRun(n[job.PeriodName(name)].Text)
	return run.Key
}

func latest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if t.After(first) {
			first = t
		}
	}
	return first
}

func fromMoment(m schedule.Moment) time.Time {
	if m <= 0 || m == math.MaxInt64 {
		return time.Time{}
	}
	return time.Unix(0, int64(m)).UTC()
}

func fromMilli(ms int64) time.Time {
	if ms > math.MaxInt64/int64(time.Millisecond) {
		return time.Time{}
	}
	return fromMoment(schedule.Moment(max(ms, 0) * int64(time.Millisecond)))
}
