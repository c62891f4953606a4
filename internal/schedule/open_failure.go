package schedule

// This file has the rule for failures: a tick without a successful run keeps its job in need of
// attention, until a run succeeds for that tick, or for one that came after the failure was recorded.
// A run that was already due would otherwise hide the failure within seconds.

// An OpenFailure is a tick without a successful run. The zero value is none.
type OpenFailure struct {
	Tick Moment `json:"tick"` // by the wall clock
	// At is when it was recorded, by the wall clock. For the ticks in doubt of a paused job, it is
	// never at first, and the next run that ends replaces that by the end of the pause.
	At Moment `json:"at"`
}

// outlasts reports whether the failure would still count after a success for tick.
func (f OpenFailure) outlasts(tick Moment) bool { return f.Tick != 0 && f.Tick != tick && tick <= f.At }

// IsFailing reports whether the job needs attention because of a failure.
func (r *Record) IsFailing() bool { return r.Failure > r.Success || r.Open.Tick != 0 }

// KeepOpenFailure must be called before each result for a tick enters the record. It puts the latest
// failure that a success for that tick does not end into Open. toWall turns the record's moments into
// those of the wall clock.
//
// If three such failures overlap, and an operator repeats only the later ticks, the first is forgotten.
func (r *Record) KeepOpenFailure(tick, toWall Moment) {
	last := OpenFailure{Tick: r.FailedTick, At: r.Failure + toWall}
	switch {
	case r.Failure > r.Success && last.outlasts(tick):
		r.Open = last
	case !r.Open.outlasts(tick):
		r.Open = OpenFailure{}
	}
}
