package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/simba-go/simba/actor"
)

// tally counts the writes of a history.
type tally struct{ confirmed, unknown, lost int }

func (t tally) String() string {
	return fmt.Sprintf("%d confirmed writes of job records, %d with an unknown outcome, %d lost", t.confirmed, t.unknown, t.lost)
}

// check applies checkRecords to all calls of the log.
func (l *callLog) check() (tally, error) {
	calls, err := l.read(0)
	if err != nil {
		return tally{}, err
	}
	return checkRecords(calls)
}

// checkRecords checks with porcupine that each record has behaved like a register: nothing that was
// confirmed, or that a call has read, goes back or runs again, except as the events allow.
func checkRecords(calls []call) (total tally, err error) {
	byRecord := make(map[string][]call)
	for _, c := range calls {
		byRecord[c.record] = append(byRecord[c.record], c)
		if c.confirmed() {
			total.confirmed++
		} else if c.kind == writeCall {
			total.unknown++
		}
	}
	events := byRecord[""]
	delete(byRecord, "")
	var broken []error
	for _, record := range slices.Sorted(maps.Keys(byRecord)) {
		lost := countLost(byRecord[record])
		total.lost += lost
		switch porcupine.CheckOperationsTimeout(registerModel, operations(slices.Concat(byRecord[record], events)), time.Minute) {
		case porcupine.Illegal:
			broken = append(broken, fmt.Errorf("the calls for %s are not linearizable; confirmed writes that it has lost: %d", record, lost))
		case porcupine.Unknown:
			broken = append(broken, fmt.Errorf("porcupine has not decided on the calls for %s within a minute", record))
		}
	}
	if shown := 10; len(broken) > shown {
		broken = append(broken[:shown], fmt.Errorf("and %d more records", len(broken)-shown))
	}
	return total, errors.Join(broken...)
}

// countLost counts the confirmed writes of one record after which a call has read an older value.
func countLost(calls []call) (lost int) {
	at := func(c call) actor.Instant {
		if c.kind == readCall {
			return c.begun
		}
		return c.ended
	}
	oldest := int64(math.MaxInt64) // of the later reads
	for _, c := range slices.SortedFunc(slices.Values(calls), func(a, b call) int { return cmp.Compare(at(b), at(a)) }) {
		if c.kind == readCall {
			oldest = min(oldest, c.value)
		} else if c.confirmed() && oldest < c.value {
			lost++
		}
	}
	return lost
}

// eventOver ends a restoreEvent or a lossEvent in the model.
const eventOver callKind = "over"

// operations returns the history of one record for porcupine.
func operations(calls []call) (history []porcupine.Operation) {
	add := func(c call, from, to actor.Instant) {
		history = append(history, porcupine.Operation{Input: c, Call: int64(from), Return: int64(to)})
	}
	seen, written := make(map[int64]bool), map[int64]bool{0: true}
	for _, c := range calls {
		seen[c.value] = seen[c.value] || c.kind == readCall
		written[c.value] = written[c.value] || c.kind == writeCall
	}
	for _, c := range calls {
		switch {
		case c.kind == readCall && !written[c.value]:
			add(call{kind: readCall, value: -1}, c.begun, c.ended) // not even a loss explains it
		case c.kind == readCall || c.confirmed():
			add(c, c.begun, c.ended)
		case c.kind == writeCall:
			// With an unknown outcome, it takes effect at any later time, or never. If no call has read
			// its value, "never" explains as much, and leaving it out saves an exponential search.
			if seen[c.value] {
				add(c, c.begun, math.MaxInt64)
			}
		default:
			add(c, c.begun, c.begun)
			if c.kind != backupEvent {
				add(call{kind: eventOver}, c.ended, c.ended)
			}
		}
	}
	return history
}

// register is the state of a record in the model.
type register struct {
	value  int64
	token  uint64 // the greatest that has used the record
	floor  int64  // the value that the latest backup has at least
	losing bool   // an event is going on
	doubt  bool   // since the last call, the value may have gone back as far as floor
}

var registerModel = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, input, _ any) (bool, any) {
		r, c := state.(register), input.(call)
		switch c.kind {
		case readCall, writeCall:
			if c.kind == readCall && c.value != r.value && (!r.doubt || c.value < r.floor) {
				return false, r
			}
			if c.ended != 0 || c.token >= r.token { // a former holder cannot change what its successor has seen
				r.value, r.token, r.doubt = c.value, max(r.token, c.token), r.losing
			}
		case backupEvent:
			if !r.doubt {
				r.floor = r.value
			}
		case lossEvent:
			r.floor, r.losing, r.doubt = 0, true, true
		case restoreEvent:
			r.losing, r.doubt = true, true
		case eventOver:
			r.losing = false
		}
		return true, r
	},
}
