package fleet_test

import (
	"slices"
	"time"
)

const fatalJob = 7

// fatalPartition lets one partition kill its process for three minutes. Each crash moves a share
// twice. The longest gap is the pause after the fifth death.
var fatalPartition = change{name: "fatal partition", moves: 6, gap: 4 * time.Minute, apply: func(f *fleet, _ int) {
	const length = 3 * time.Minute
	time.Sleep(20 * time.Second) // until the tasks have worked for a minute
	runs, crashes := f.countRuns(), 0
	f.isFatal.Store(true)
	for began := time.Now(); time.Since(began) < length; time.Sleep(time.Second / 2) {
		if f.restartVictim() {
			crashes++
		}
	}
	f.isFatal.Store(false)

	percent := 100 * (f.countRuns() - runs) / (f.jobs * int(length/messageTime))
	f.t.Logf("%d crashes, and the partitions worked %d%% of the time", crashes, percent)
	if crashes < 4 || crashes > 5 || percent < 70 {
		f.t.Error("want four crashes before the first pause, at most one after it, and 70% of the work")
	}
	for f.sinceLastStart(fatalJob) > messageTime {
		if time.Sleep(time.Second); f.sinceLastStart(fatalJob) > 10*time.Minute {
			f.t.Fatal("the partition was given up")
		}
	}
}}

// restartVictim replaces the replica that has run the fatal job, if there is one.
func (f *fleet) restartVictim() bool {
	i := slices.Index(f.live, f.victim.Swap(nil))
	if i < 0 {
		return false
	}
	f.live[0], f.live[i] = f.live[i], f.live[0]
	f.crash()
	time.Sleep(5 * time.Second)
	f.start(1)
	return true
}

func (f *fleet) countRuns() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.counts.runs
}

func (f *fleet) sinceLastStart(job int) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Since(f.lastStart[job])
}
