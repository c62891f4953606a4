package schedule

import (
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/internal/job"
)

// A deathHistory has the record of a job, and what one process remembers about its own attempts.
// Its methods are the events of a history.
type deathHistory struct {
	deaths   job.Deaths
	latest   attemptID
	survivor survivor
	outage   atomic.Int64
}

// dies is an attempt of a different process, which dies.
func (h *deathHistory) dies() {
	h.latest.number++
	h.deaths = h.deaths.Add()
}

// fails is an attempt of this process, whose error reaches the store.
func (h *deathHistory) fails() {
	h.latest.number++
	h.deaths.InRow = 0
	h.survivor = survivor{last: h.latest, returnedAt: 1}
}

// isLateUncounted is an attempt of this process that returns after its term.
func (h *deathHistory) isLateUncounted() {
	h.latest.number++
	h.survivor = survivor{last: h.latest, returnedAt: 1, wasLate: true}
}

// isLate is like isLateUncounted, but the next leader counts a death.
func (h *deathHistory) isLate() {
	h.isLateUncounted()
	h.deaths = h.deaths.Add()
}

// isCutOff is like isLate, but the run returns in time, and an outage loses its result.
func (h *deathHistory) isCutOff() {
	h.isLate()
	h.survivor.wasLate = false
	h.outage.Store(int64(h.survivor.returnedAt) + 1)
}

func (h *deathHistory) nextTick() {
	h.latest = attemptID{work: h.latest.work + 1}
	h.deaths = h.deaths.NextTick()
}

// leads is a new term of this process.
func (h *deathHistory) leads() {
	e := env{Config: Config{LastOutage: &h.outage}}
	h.deaths = e.correctDeaths(h.deaths, h.latest, &h.survivor)
}

func TestCorrectDeaths(t *testing.T) {
	var h deathHistory
	for rule, history := range map[string][]struct {
		event func()
		want  job.Deaths
	}{
		"the death of a different process stays": {
			{h.dies, job.Deaths{InRow: 1, Total: 1}},
			{h.leads, job.Deaths{InRow: 1, Total: 1}},
		},
		"a recorded failure takes nothing back": {
			{h.fails, job.Deaths{}},
			{h.dies, job.Deaths{InRow: 1, Total: 1}},
			{h.leads, job.Deaths{InRow: 1, Total: 1}},
		},
		"a late run is taken back once, and ends the row": {
			{h.dies, job.Deaths{InRow: 1, Total: 1}},
			{h.isLate, job.Deaths{InRow: 2, Total: 2}},
			{h.leads, job.Deaths{Total: 1}},
			{h.leads, job.Deaths{Total: 1}},
		},
		"a result that an outage has lost is taken back": {
			{h.isCutOff, job.Deaths{InRow: 1, Total: 1}},
			{h.leads, job.Deaths{}},
		},
		"only later deaths stay in the row": {
			{h.dies, job.Deaths{InRow: 1, Total: 1}},
			{h.isLate, job.Deaths{InRow: 2, Total: 2}},
			{h.dies, job.Deaths{InRow: 3, Total: 3}},
			{h.leads, job.Deaths{InRow: 1, Total: 2}},
		},
		"a run of an earlier tick is taken from the earlier deaths": {
			{h.isLate, job.Deaths{InRow: 1, Total: 1}},
			{h.nextTick, job.Deaths{InRow: 1, Before: 1}},
			{h.dies, job.Deaths{InRow: 2, Total: 1, Before: 1}},
			{h.leads, job.Deaths{InRow: 1, Total: 1}},
		},
		"no count falls below zero": {
			{h.isLateUncounted, job.Deaths{}},
			{h.leads, job.Deaths{}},
		},
		"a late run that was not counted takes a real death back": {
			{h.isLateUncounted, job.Deaths{}},
			{h.dies, job.Deaths{InRow: 1, Total: 1}},
			{h.leads, job.Deaths{}},
		},
	} {
		h = deathHistory{latest: attemptID{work: 1}}
		for i, step := range history {
			step.event()
			if h.deaths != step.want {
				t.Errorf("%s: got %+v after event %d, want %+v", rule, h.deaths, i+1, step.want)
			}
		}
	}
}
