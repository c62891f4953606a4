package once

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/notestore"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

func TestOnceTranscripts(t *testing.T) {
	notestage.Play(t, "once.txt", func(s *notestage.Stage) func(verb, arg string) { return onceStage{s}.do })
}

// onceStage has a call for the key "abc" of "job", with a patience of 30 s.
type onceStage struct{ *notestage.Stage }

func (s onceStage) do(verb, arg string) {
	switch verb {
	case "once": // optionally, how long to keep the key
		s.Start(New(Config{
			Env: s.Env, Name: "job", Key: "abc", Keep: transcript.Duration(s.T, arg), Caller: s.Caller,
			KeySink: observe.Discard, Patience: 30 * time.Second, Wall: s.Wall,
		}))
	case "succeed": // optionally "checkpointed"
		s.Root.Tell(Returned{Record: job.Completion{AtMilli: 5, By: "me"}, Checkpointed: arg == "checkpointed"})
	case "return-error":
		s.Root.Tell(Returned{Err: notestage.ErrDown})
	case "give-up":
		s.Root.Tell(GiveUp{errors.New("gave up")})
	case "stray-result": // with this ID
		s.Root.Tell(notestore.Result{ID: uint64(transcript.Number(s.T, arg)), Text: "done 1 other"})
	case "close-session":
		s.Joins[notestage.KeyName].Owner.Tell(session.NotWon{Err: &session.ClosedError{}})
	default:
		s.Stage.Do(verb, arg)
	}
}
