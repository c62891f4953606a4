package operator

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/notestage"
)

func TestRequestTranscripts(t *testing.T) {
	notestage.Play(t, "request.txt", func(s *notestage.Stage) func(verb, arg string) { return requestStage{s}.do })
}

// requestStage has a request for the leader of a name to step down.
type requestStage struct{ *notestage.Stage }

func (s requestStage) do(verb, arg string) {
	switch verb {
	case "request":
		s.Start(NewRequest(s.Env, arg, func(c *job.Control) { c.StepDown.Token = 7 }, s.Caller))
	default:
		s.Stage.Do(verb, arg)
	}
}

func TestControlHasTheNameOfItsJobIfItsOwnHidesIt(t *testing.T) {
	for length, hidden := range map[int]bool{114: false, 115: true, backend.MaxName: true} {
		s, name := requestStage{notestage.NewStage(t)}, strings.Repeat("n", length)
		s.Player(s.do)("request " + name)
		if c := job.ParseControl(s.Notes[job.ControlName(name)].Text); (c.Name == name) != hidden || c.StepDown.Token != 7 {
			t.Errorf("a name of %d characters has the control %+v", length, c)
		}
	}
}
