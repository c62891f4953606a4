// Package failover decides when the lines of a crontab start, for simba cron --failover. One
// process is elected, claims each due tick with one fenced write, and then starts its lines. Runs
// belong to the process and not to its term, so they outlast a handover or an outage. ADR 60 has
// the design, and package cronnote the stored formats.
//
// [Start] connects an election to one actor, the dispatcher, which moves through [Table]:
//
//	dispatcher.go  begins and ends terms
//	survey.go      reads the notes of the crontab, and finds processes without --failover
//	takeover.go    continues from those notes, with this process's version of the lines
//	replaced.go    lets a new line take over the pause of the crontab, or of a line that it replaces
//	unloaded.go    reports the ticks of lines that were edited during an outage
//	ticks.go       finds the next tick, and drops those that are too late
//	clock.go       handles steps of the wall clock
//	order.go       keeps the late ticks of different lines in order
//	overlap.go     keeps a line from overlapping itself while it catches up
//	claim.go       claims a tick, and starts its lines
//	doubt.go       resolves a claim whose outcome is unknown
//	loss.go        drops the ticks whose claims the store may have lost
//	pending.go     keeps a tick that must wait in the store, for the process that is active then
//	runs.go        starts runs, and takes their results
//	requests.go    obeys operators
//	retries.go     stores a retry as a requested run
//	watch.go       reports the runs of processes that have disappeared
//	deaths.go      slows a line whose runs keep disappearing with their processes
//	records.go     changes the record of a line
//	snapshot.go    shows the lines to the status page and the metrics
//	shutdown.go    drains the runs, or leaves them running
//
// The other files are:
//
//	config.go      what the caller provides
//	crontab.go     what the caller calls, and the task of the election
//	presence.go    the lease that shows that this process lives
//	table.go       the states and events
//	line.go        what the dispatcher knows about a line
//	store.go       the reads of notes and leases
//	writer.go      the writes of notes, in the background
//	edits.go       the combination of several changes into one write
//	handback.go    the part that a process without --failover calls
//
// # Why a due tick waits
//
// A tick can wait for six reasons. After its claim, it waits in the store as [cronnote.Pending],
// where the next active process finds it. The gap of a line is the distance to its next tick.
//
//	Wait                Field              End                         Survives a takeover
//
//	its jitter          Pending.NotBefore  that moment                 yes
//
//	a late run of its   Record.BlocksUntil that run has a result, or   yes
//	own line                               has had the line's gap
//
//	late runs of other  dispatcher.late    those runs end, blocksFor   only for the last
//	lines, before the                      has passed, or the first    late tick, from
//	claim (claimDelay)                     new tick is due             Claims.LateTick
//
//	late runs of other  dispatcher.late    those runs end, blocksFor   only for the last
//	lines, after the                       has passed, or half of the  late tick, from
//	claim (startDelay)                     line's gap has passed       Claims.LateTick
//
//	earlier work of an  line.runs,         no run, retry or request    yes
//	exclusive line      Record.Runners,    of the line is left
//	(hasEarlierWork)    line.control
//
//	repeated deaths of  Record.Deaths      Record.PauseEnd, or a run   yes
//	a reliable line                        has a result
//
// The two waits for other lines also end before start-within would drop a tick.
package failover
