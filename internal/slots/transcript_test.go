package slots

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
	"github.com/simba-go/simba/term"
)

func TestSemaphoreTranscripts(t *testing.T) { play(t, "testdata/semaphore*.txt", Permit) }
func TestRWLockTranscripts(t *testing.T)    { play(t, "testdata/rwlock*.txt", Read) }

// play runs scenarios. They can show the topics "reads", "watches", "events" and "ends".
func play(t *testing.T, pattern string, kind Kind) {
	transcript.Play(t, pattern, func(t *testing.T) transcript.Player {
		s := newStage(t, kind)
		return s.Player(s.do)
	})
}

// do runs the commands for the client and its callers. Most take several callers.
func (s *stage) do(verb, arg string) {
	switch verb {
	case "limit": // of the next callers, like the following four
		s.request.Limit = transcript.Number(s.t, arg)
	case "unordered":
		s.request.Form = Unordered
	case "scheduled":
		s.request.Form = Scheduled
	case "rank":
		s.rank = int64(transcript.Number(s.t, arg))
	case "or-local": // with this number of replicas
		s.request.OrLocal, s.request.Replicas = true, transcript.Number(s.t, arg)
	case "costly":
		s.manager.Costly = true
	case "basic-notes":
		s.manager.ExtendedNotes = func() bool { return false }
	case "lease":
		s.manager.Params = session.Defaults(transcript.Duration(s.t, arg))
	case "acquire", "try", "rlock", "try-rlock", "lock", "try-lock", "release", "abandon":
		for name := range strings.FieldsSeq(arg) {
			s.tell(s.caller(name, verb), verb)
		}
	case "timers":
		s.Logf("%d timers run", s.Pending())
	case "stop":
		s.stopped = true
		s.root.Tell(transcript.Kill{})
	default:
		s.doInSession(verb, arg)
	}
}

// doInSession runs the commands for the session. Most take several names.
func (s *stage) doInSession(verb, arg string) {
	switch verb {
	case "freeze", "thaw": // in between, the deadline of each win has passed when it arrives
		s.frozen = verb == "freeze"
	case "new-session":
		s.session = s.open("me", longLease)
	case "use": // a different lock of the client has the names
		for _, name := range s.names(arg) {
			s.inUse[name] = true
		}
	case "unuse":
		for _, name := range s.names(arg) {
			if delete(s.inUse, name); s.claims[name] != nil {
				s.claims[name].joined.Tell(session.Done{})
				s.claims[name].joined = nil
			}
		}
	case "retry": // the next attempt of a lock that waits
		s.attempt(s.names(arg)[0])
	case "collide": // a different client has the slot just while the stalled attempt arrives
		s.doInStore("hold", arg)
		s.Next("lock " + arg)
		s.doInStore("remove", arg)
	case "expire": // ends the term without telling its lock
		term.End(s.claims[s.names(arg)[0]].term, term.DeadlinePassed)
	case "lose": // ends the terms, and tells their locks
		for _, name := range s.names(arg) {
			c := s.claims[name]
			term.End(c.term, term.TakenOver)
			s.model.Remove(name)
			c.Owner.Tell(session.TermLost{Term: c.term, Reason: c.term.Reason()})
			c.term = nil
		}
	case "abort": // a bug ends the lock of a name
		s.claims[s.names(arg)[0]].Owner.Tell(actor.Stopping{})
	default:
		s.doInStore(verb, arg)
	}
}

// doInStore runs the commands of other clients. "hold" and "note" may end with "for DURATION".
func (s *stage) doInStore(verb, arg string) {
	arg, lasts, _ := strings.Cut(arg, " for ")
	lifetime := transcript.Duration(s.t, lasts)
	switch verb {
	case "hold": // a new session takes the names, even if they are held
		other := s.open("other", cmp.Or(lifetime, longLease))
		for _, name := range s.names(arg) {
			s.model.Remove(name)
			s.model.Acquire(s.Now(), other, []string{name}, backend.Each)
		}
	case "remove": // frees the names without a notification
		for _, name := range s.names(arg) {
			s.model.Remove(name)
		}
	case "free":
		s.doInStore("remove", arg)
		for _, name := range s.names(arg) {
			for _, watcher := range s.watchers[name] {
				watcher.Tell(&backend.Freed{Names: []string{name}})
			}
			if c := s.claims[name]; c != nil && c.Wait {
				s.attempt(name)
			}
		}
	case "note": // is written by the holder of the queue
		queue := s.names("queue")
		if !s.model.Inspect(s.Now(), queue)[0].Held {
			s.doInStore("hold", "queue")
			defer s.doInStore("remove", "queue")
		}
		h, version := s.model.Inspect(s.Now(), queue)[0], s.model.ReadNotes(s.Now(), queue)[0].Note.Version
		write := backend.NoteWrite{
			Lease: backend.Lease{Name: h.Name, Token: h.Token}, Lifetime: lifetime,
			Note: backend.Note{Version: version + 1, Text: arg},
		}
		if _, err := s.model.WriteNotes(s.Now(), h.Session, []backend.NoteWrite{write}); err != nil {
			s.t.Fatal(err)
		}
	default:
		s.t.Fatalf("unknown command %q", verb)
	}
}

// caller is the user of one ticket.
type caller struct {
	name             string
	ticket           *Ticket
	term             *term.Term
	ends, unanswered int
}

// caller returns the caller with a name. The verb of its first command decides its kind.
func (s *stage) caller(name, verb string) *caller {
	if i := slices.IndexFunc(s.callers, func(c *caller) bool { return c.name == name }); i >= 0 {
		return s.callers[i]
	}
	c, request := &caller{name: name}, s.request
	if verb == "lock" || verb == "try-lock" {
		request.Kind = Write
	}
	c.ticket = NewTicket(s.root, request, func() {
		c.ends++
		s.Detailf("ends", "%s ends", name)
		switch {
		case c.term == nil:
		case c.term.Reason() == term.None:
			s.t.Errorf("the term of %s outlasts its ticket", name)
		case c.term.Reason() != term.Stopped:
			s.Logf("%s loses its term: %v", name, c.term.Reason())
		}
	})
	c.ticket.Rank = s.rank
	s.callers = append(s.callers, c)
	return c
}

func (s *stage) tell(c *caller, verb string) {
	var request actor.Message = lock.Acquire{Once: strings.HasPrefix(verb, "try")}
	outcome := "fails"
	switch verb {
	case "release":
		request, outcome = lock.Release{}, "has released"
	case "abandon":
		request, outcome = lock.Abandon{}, "gives up"
	}
	c.unanswered++
	c.ticket.Tell(actor.NewRequest(request, s.Fake(func(answer actor.Message) {
		c.unanswered--
		switch m := answer.(type) {
		case lock.Acquired:
			c.term = m.Terms[0]
			s.Logf("%s gets %s", c.name, s.word(c.term.Name()))
		case session.Done:
			s.Logf("%s %s", c.name, outcome)
		default:
			s.Logf("%s %s: %s", c.name, outcome, s.describe(answer))
		}
	})))
}

func (s *stage) describe(answer actor.Message) string {
	switch err := answer.(type) {
	case *lock.HeldError:
		return fmt.Sprintf("%s is held by %s", s.word(err.Holder.Name), err.Holder.Label)
	case *FullError:
		if !err.Holder.Held {
			return fmt.Sprintf("the share of %d is taken", err.Limit)
		}
		return fmt.Sprintf("all %d are taken, %s by %s", err.Limit, s.word(err.Holder.Name), err.Holder.Label)
	case *session.InUseError:
		return s.word(err.Name) + " is in use"
	case *session.ClosedError:
		return "closed"
	case *lock.AbortedError:
		return "aborted"
	}
	return fmt.Sprint(answer)
}
