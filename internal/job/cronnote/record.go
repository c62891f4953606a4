package cronnote

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// Record is the note of [job.RunsName] for a line. To other code it is the record of a schedule
// that is not durable. A schedule that takes the name over drops the further fields.
type Record struct {
	schedule.Record
	Failover bool     `json:"failover"`          // false if a schedule has written the record
	Runners  []Runner `json:"runners,omitempty"` // the processes that owe a result, the oldest first
	Pending  Pending  `json:"pending,omitzero"`  // the tick that may wait for its start
	// Lost is the process whose silence is the last failure, or 0. It may still report a result.
	Lost uint64 `json:"lost,omitempty"`
	// Earlier is the failure that the report of that silence has replaced, if it fits into the note.
	Earlier Failure `json:"earlier,omitzero"`
	// Dropped says that the last failure is about ticks that got no run.
	Dropped bool `json:"dropped,omitempty"`
	// BlocksUntil is the moment up to which ticks wait for a late run without a result, or 0.
	BlocksUntil schedule.Moment `json:"hold,omitempty"`
	// Left is when a process has last ended without waiting for a run, or 0.
	Left schedule.Moment `json:"left,omitempty"`
}

// A Failure has the fields of a [Record] that describe its last failure.
type Failure struct {
	At      schedule.Moment `json:"at"`                // when it was noticed
	Tick    schedule.Moment `json:"tick"`              // of the run
	By      string          `json:"by"`                // the label of its process
	Error   string          `json:"error"`             // its text
	Lost    uint64          `json:"lost,omitempty"`    // see [Record.Lost]
	Dropped bool            `json:"dropped,omitempty"` // see [Record.Dropped]
}

// A Runner is a process with runs of a line that have no result yet.
type Runner struct {
	Process uint64          `json:"process"` // see [PresenceName]
	By      string          `json:"by"`      // its label
	Tick    schedule.Moment `json:"tick"`    // of the oldest of those runs
	// Closing says that the process is shutting down, so that its loss is no death of a reliable
	// line.
	Closing bool `json:"closing,omitempty"`
}

// NoResult is the error of a run whose process does not hold its [PresenceName].
const NoResult = "the run has no result, and may not have started or finished: " +
	"its process has died, or cannot reach the store"

// maxRunners leaves room for the other fields.
const maxRunners = 4

// ParseRecord returns the record in the text of a note, or the zero value.
func ParseRecord(text string) (r Record) {
	if json.Unmarshal([]byte(text), &r) != nil {
		return Record{}
	}
	return r
}

// Runner returns the entry of a process, and whether it has one.
func (r *Record) Runner(process uint64) (Runner, bool) {
	for _, runner := range r.Runners {
		if runner.Process == process {
			return runner, true
		}
	}
	return Runner{}, false
}

// SetRunner replaces the entry of a process. A zero Tick removes it.
func (r *Record) SetRunner(runner Runner) {
	r.Runners = slices.DeleteFunc(r.Runners, func(old Runner) bool { return old.Process == runner.Process })
	if runner.Tick != 0 {
		r.Runners = append(r.Runners, runner)
	}
	r.Runners = r.Runners[max(0, len(r.Runners)-maxRunners):]
	slices.SortStableFunc(r.Runners, func(a, b Runner) int { return cmp.Compare(a.Tick, b.Tick) })
}

// Fail records a failure that was noticed at a moment, and reports whether it is the latest one.
func (r *Record) Fail(at, tick schedule.Moment, by, text string) bool {
	if at < r.Failure {
		return false
	}
	r.KeepOpenFailure(tick, 0)
	r.setFailure(Failure{At: at, Tick: tick, By: by, Error: text})
	if at >= r.Success {
		r.Unfinished = cmp.Or(r.Unfinished, tick)
	}
	return true
}

func (r *Record) setFailure(f Failure) {
	r.Failure = f.At
	r.FailedTick, r.FailedSpan = f.Tick, r.SpanOf(f.Tick)
	r.FailedBy = f.By
	r.Error = f.Error
	r.Lost = f.Lost
	r.Dropped = f.Dropped
	r.Earlier = Failure{}
}

// ReportLoss records the silence of a runner as a failure, which [Record.WithdrawLoss] can undo.
func (r *Record) ReportLoss(at schedule.Moment, runner Runner) {
	earlier := Failure{At: r.Failure, Tick: r.FailedTick, By: r.FailedBy, Error: r.Error, Lost: r.Lost, Dropped: r.Dropped}
	if r.Lost == runner.Process {
		earlier = r.Earlier
	}
	if r.Fail(at, runner.Tick, runner.By, NoResult) {
		r.Lost = runner.Process
		r.Earlier = earlier
	}
}

// SetDeaths records the deaths that include the loss of a process, and explains them in its report.
func (r *Record) SetDeaths(process uint64, deaths job.Deaths) {
	r.Deaths = deaths
	if r.Lost == process {
		r.Error = deaths.Explain(errors.New(NoResult)).Error()
	}
}

// WithdrawLoss undoes the report of the silence of a process, which was only cut off.
func (r *Record) WithdrawLoss(process uint64) {
	switch process {
	case r.Lost:
		if r.Open.Tick == r.FailedTick {
			r.Open = schedule.OpenFailure{}
		}
		r.setFailure(r.Earlier)
	case r.Earlier.Lost:
		r.Earlier = Failure{}
	default:
		return
	}
	// If a later tick has begun, the false death stays in Before until a tick succeeds or has no death.
	r.Deaths.InRow, r.Deaths.Total = 0, max(r.Deaths.Total-1, 0)
}

// Change is a [notestore.Edit] of a [Record]. It must be harmless if it is applied twice.
type Change func(*Record)

// Apply implements [notestore.Edit].
func (change Change) Apply(old string) (string, bool) {
	r := ParseRecord(old)
	change(&r)
	if !r.Failover {
		return old, false
	}
	if r.Earlier.At != 0 && len(job.EncodeWithin(backend.MaxNote, &r, &r.Earlier.Error)) > backend.MaxNote {
		r.Earlier = Failure{}
	}
	texts := []*string{&r.Error, &r.By, &r.FailedBy}
	for i := range r.Runners {
		texts = append(texts, &r.Runners[i].By)
	}
	text := job.EncodeWithin(backend.MaxNote, &r, append(texts, &r.When, &r.Zone, &r.Job)...)
	return text, text != old
}
