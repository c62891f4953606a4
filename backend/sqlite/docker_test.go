package sqlite

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestSharedFolderOfDockerDesktopWorksWithAWarning(t *testing.T) {
	env := systemEnvironment()
	env.networkFileSystem = func(string) (string, error) { return dockerDesktop, nil }
	s := newStore(t, env)
	ctx, warnings := drivertest.WarnContext(t)
	grant, err := s.Open(ctx, time.Hour, "")
	if err != nil || len(warnings) != 1 {
		t.Fatalf("got the error %v and %d warnings, want one warning", err, len(warnings))
	}
	if w := <-warnings; !strings.Contains(w.Text, "two holders") || !strings.Contains(w.Text, "volume") {
		t.Errorf("the warning %q lacks the danger or the remedy", w.Text)
	}
	s.MustAcquire(grant.Session, "name")
	if got := drivertest.Statuses(t, s.Store); got["file"] != backend.Warning {
		t.Errorf("got %v, want a warning about the file", got)
	}
}
