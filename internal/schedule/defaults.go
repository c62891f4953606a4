package schedule

import "time"

// infrequent is the shortest interval of a schedule that gets the [Defaults]. A more frequent one
// soon has its next tick, so the writes and the wait would cost more than they save.
const infrequent = time.Minute

// defaultDrain leaves a run 3 s for its cleanup, within the 10 s after which Docker kills a container.
const defaultDrain = 7 * time.Second

// Defaults says what [Plan.ChooseDefaults] has added to the options.
type Defaults struct {
	DurableByDefault bool // no option has asked for Durable, so Stop removes the records
	DrainsByDefault  bool // no option has asked for Drain, so a caller's deadline decides it
	KeepsPause       bool // the pause of Every continues from leader to leader
}

// ChooseDefaults lets an infrequent schedule continue from leader to leader, and lets its run finish
// in a deployment. p must not be in use yet.
//
// Only a store with extended notes continues a schedule by default. Basic notes cannot expire after
// Stop, and do not show that a volatile leader has run a tick, so that tick would run again.
func (p *Plan) ChooseDefaults(hasExtendedNotes bool) {
	if p.Volatile || p.shortestGap() < infrequent {
		return
	}
	if !p.DrainGiven && p.Drain == 0 {
		p.Drain, p.DrainsByDefault = defaultDrain, true
	}
	switch {
	case !hasExtendedNotes, p.Durable:
	case p.when.kind == every:
		p.KeepsPause = true
	default:
		p.Durable, p.DurableByDefault = true, true
	}
}

// RepeatsStopped reports whether the next leader repeats a run that a handover has stopped.
func (p *Plan) RepeatsStopped() bool { return p.KeepsPause || p.retries().RepeatsStopped() }
