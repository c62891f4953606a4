package child

import "time"

// Descendants says what happens to the processes that a command leaves behind when it exits
// normally. If it is stopped, or a signal ends it, all of them are stopped. After an exit code
// other than 0, those that would live on are stopped too; see [Config.SpareDaemons] and
// [Config.SpareAfterFailure].
type Descendants int

const (
	// StopSession stops those in any process group. Daemons, which have a separate session, live on.
	StopSession Descendants = iota
	// AwaitSession waits for the processes that StopSession would stop.
	AwaitSession
	// AwaitAll waits for daemons too.
	AwaitAll
)

// quietWait is how long a wait for descendants lasts before [Config.OnWait] gets them.
const quietWait = 5 * time.Second

func (d Descendants) awaited() bool { return d == AwaitSession || d == AwaitAll }

// awaitDescendants waits as Config.Descendants says, after a normal exit. It returns false if the
// processes must be stopped before they have ended.
func (p *Process) awaitDescendants() bool {
	p.group.spare(p.descendants)
	long := time.After(quietWait)
	for pause := time.Millisecond; !p.descendantsEnded(); pause = min(2*pause, maxPollInterval) {
		select {
		case <-time.After(pause):
			continue
		case <-long:
			if pids := p.group.members(); p.onWait != nil && len(pids) > 0 {
				p.onWait(p.group.programs(), pids)
			}
			continue
		case <-p.stop:
		case <-p.kill:
		case <-p.group.gone:
		case <-p.group.signalled:
		}
		if p.descendantsEnded() {
			break
		}
		p.group.spare(AwaitAll)
		return false
	}
	return true
}

// includeWorkers adds to the processes that have to end after a failure, because they would overlap
// with the next run.
func (p *Process) includeWorkers() {
	outside := p.group.daemons()
	if p.spareDaemons && !p.cutShort {
		p.group.spare(StopSession)
	} else {
		p.group.spare(AwaitAll)
	}
	p.ending.StoppedDaemons = max(outside-p.group.daemons(), 0)
}

// descendantsEnded looks twice, because one look can miss a process whose parent is just exiting.
func (p *Process) descendantsEnded() bool { return p.group.empty() && len(p.group.members()) == 0 }
