package actor_test

import (
	"log"
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
)

func TestPanicIsLoggedUnlessErrorsAreHandled(t *testing.T) {
	defer log.SetOutput(log.Writer())
	for want, options := range map[bool][]actor.Option{true: nil, false: {actor.WithErrors(func(error) {})}} {
		var out strings.Builder
		log.SetOutput(&out)
		system := actor.NewSystem(options...)
		system.Spawn("worker", actor.BehaviorFunc(func(actor.Context, actor.Message) { panic("boom") }))
		if err := system.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, part := range []string{"worker panicked: boom", "panic_log_test.go"} {
			if strings.Contains(out.String(), part) != want {
				t.Errorf("the log is %q; want %q in it: %v", &out, part, want)
			}
		}
	}
}
