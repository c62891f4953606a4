package transcript

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
)

// Stage is a [Mailbox] with a transcript, and with calls that a scenario can stall or fail. The
// test's fakes give the calls their names. Its player has these commands:
//
//	wait DURATION     lets time pass
//	stall CALL        keeps the answers to the call back
//	next CALL         answers the oldest stalled call
//	resume CALL       answers all, and stalls no more
//	fail CALL: FAULT  makes the call fail
//	mend CALL         makes it succeed again
//	show TOPIC...     adds the events that are logged only if [Stage.Shows] their topic
//	untimed           leaves times out, for a rule that is not about them
//
// The actors come to rest after each ";". The messages of commands that are joined by "&" are under
// way at the same time.
type Stage struct {
	*Mailbox
	faults  map[string]error // by their word in scenarios
	errs    map[string]error // by call
	stalled map[string][]func()
	topics  []string
	untimed bool

	result Result
	logged actor.Instant // the time of the last event, or the start of the step
}

// NewStage returns a stage whose clock reads start. faults has the errors for the command "fail".
func NewStage(t testing.TB, start actor.Instant, faults map[string]error) *Stage {
	return &Stage{
		Mailbox: NewMailbox(t, start), faults: faults, errs: map[string]error{}, stalled: map[string][]func(){},
		result: Result{Costs: map[string]int{}}, logged: start,
	}
}

// Player returns a player that passes to do each command that the stage does not have.
func (s *Stage) Player(do func(verb, arg string)) Player {
	return func(commands string) Result {
		s.result, s.logged = Result{Costs: map[string]int{}}, s.Now()
		for command := range strings.SplitSeq(commands, ";") {
			for part := range strings.SplitSeq(command, "&") {
				verb, arg, _ := strings.Cut(strings.TrimSpace(part), " ")
				s.do(verb, arg, do)
			}
			s.Run(0)
		}
		return Result{Events: countRepeats(s.result.Events), Costs: s.result.Costs}
	}
}

func (s *Stage) do(verb, arg string, other func(verb, arg string)) {
	switch verb {
	case "wait":
		s.Run(Duration(s.t, arg))
	case "stall":
		s.Stall(arg)
	case "next":
		s.Next(arg)
	case "resume":
		s.Resume(arg)
	case "fail":
		call, fault, _ := strings.Cut(arg, ": ")
		s.Fail(call, LookUp(s.t, s.faults, fault))
	case "mend":
		s.Fail(arg, nil)
	case "show":
		s.topics = append(s.topics, strings.Fields(arg)...)
	case "untimed":
		s.untimed = true
	default:
		other(verb, arg)
	}
}

// Serve calls answer now, or when the call is no longer stalled.
func (s *Stage) Serve(call string, answer func()) {
	if s.stalled[call] != nil {
		s.stalled[call] = append(s.stalled[call], answer)
	} else {
		answer()
	}
}

// Stall keeps the answers to a call back from now on.
func (s *Stage) Stall(call string) {
	if s.stalled[call] == nil {
		s.stalled[call] = []func(){}
	}
}

// Next answers the oldest stalled call.
func (s *Stage) Next(call string) {
	if s.Stalled(call) == 0 {
		s.t.Fatalf("no call %q is stalled", call)
	}
	answer := s.stalled[call][0]
	s.stalled[call] = s.stalled[call][1:]
	answer()
}

// Fail makes a call fail with err, or succeed again with nil.
func (s *Stage) Fail(call string, err error) { s.errs[call] = err }

// Err returns the error with which a call should fail, or nil.
func (s *Stage) Err(call string) error { return s.errs[call] }

// Stalled returns the number of answers to a call that are kept back.
func (s *Stage) Stalled(call string) int { return len(s.stalled[call]) }

// Heal mends and resumes all calls.
func (s *Stage) Heal() {
	clear(s.errs)
	for _, call := range slices.Sorted(maps.Keys(s.stalled)) {
		s.Resume(call)
		s.Run(0)
	}
}

// Resume answers all stalled calls, and stalls no more.
func (s *Stage) Resume(call string) {
	answers := s.stalled[call]
	delete(s.stalled, call)
	for _, answer := range answers {
		answer()
	}
}

// Shows reports whether the scenario has asked for the events of a topic.
func (s *Stage) Shows(topic string) bool { return slices.Contains(s.topics, topic) }

// Logf adds an event. It begins with "+1s" if that time has passed since the event before.
func (s *Stage) Logf(format string, args ...any) {
	event := fmt.Sprintf(format, args...)
	if s.Now() > s.logged && !s.untimed {
		event = fmt.Sprintf("+%v %s", s.Now().Sub(s.logged), event)
	}
	s.result.Events, s.logged = append(s.result.Events, event), s.Now()
}

// Events returns the events since the start of the last step, one in each line.
func (s *Stage) Events() string { return strings.Join(s.result.Events, "\n") }

// Detailf adds an event if the scenario shows its topic.
func (s *Stage) Detailf(topic, format string, args ...any) {
	if s.Shows(topic) {
		s.Logf(format, args...)
	}
}

// Costf adds 1 to the cost in a unit. If the scenario shows that unit, it adds an event instead.
func (s *Stage) Costf(unit, format string, args ...any) {
	if s.Shows(unit) {
		s.Logf(format, args...)
	} else {
		s.Count(unit)
	}
}

// Count adds 1 to the cost in a unit.
func (s *Stage) Count(unit string) { s.result.Costs[unit]++ }

// countRepeats replaces equal events in a row with one that ends like "(3 times)".
func countRepeats(events []string) (counted []string) {
	for len(events) > 0 {
		event, n := events[0], 1
		for n < len(events) && events[n] == event {
			n++
		}
		if n > 1 {
			event += fmt.Sprintf(" (%d times)", n)
		}
		counted, events = append(counted, event), events[n:]
	}
	return counted
}

// Number parses the argument of a command, or ends the test.
func Number(t testing.TB, word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Duration parses the argument of a command, or ends the test. A missing argument is 0.
func Duration(t testing.TB, word string) time.Duration {
	d, err := time.ParseDuration(word)
	if err != nil && word != "" {
		t.Fatal(err)
	}
	return d
}

// LookUp returns the value for the argument of a command, or ends the test.
func LookUp[T any](t testing.TB, values map[string]T, word string) T {
	value, ok := values[word]
	if !ok {
		t.Fatalf("unknown word %q: want one of %q", word, slices.Sorted(maps.Keys(values)))
	}
	return value
}
