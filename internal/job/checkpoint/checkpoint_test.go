package checkpoint

import (
	"cmp"
	"testing"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/notestage"
)

func TestCheckpointTranscripts(t *testing.T) {
	notestage.Play(t, "checkpoint.txt", func(s *notestage.Stage) func(verb, arg string) { return checkpointStage{s}.do })
}

// checkpointStage has the checkpoint of "job".
type checkpointStage struct{ *notestage.Stage }

func (s checkpointStage) do(verb, arg string) {
	switch verb {
	case "start-checkpoint": // optionally of a different name
		s.Start(New(s.Env, s.NewTerm(notestage.Long(cmp.Or(arg, "job")), 7), 0))
	case "save":
		s.Ask(Save{job.Checkpoint(arg)})
	case "load":
		s.Ask(Load{})
	default:
		s.Stage.Do(verb, arg)
	}
}
