package scheduleset

import (
	"errors"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

func TestSurveyEndsWithTheErrorOfARead(t *testing.T) {
	v := &survey{set: ref("set"), unread: []string{"j"}}
	s := &recorder{t: t, actor: v}
	v.Config = s.config()
	s.tell(actor.Started{})
	failure := errors.New("the store is down")
	s.tell(&backend.InspectAnswer{Err: failure})
	if got := wantSent[surveyed](s, "set")[0]; got.err != failure || !s.stopped {
		t.Errorf("got %+v, want the error", got)
	}
}
