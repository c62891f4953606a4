package sqlite

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// asDumped makes a file look like one that was restored from the text of .dump.
var asDumped = []string{`PRAGMA application_id = 0`, `PRAGMA user_version = 0`}

// wantWarning opens two sessions. Only the first one may cause a warning, which must contain text.
func (s *testStore) wantWarning(text string) {
	s.TB.Helper()
	ctx, warnings := drivertest.WarnContext(s.TB)
	for range 2 {
		if _, err := s.Open(ctx, time.Hour, ""); err != nil {
			s.TB.Fatal(err)
		}
	}
	if len(warnings) != min(len(text), 1) {
		s.TB.Fatalf("got %d warnings, want %q", len(warnings), text)
	}
	if text == "" {
		return
	}
	if w := <-warnings; w.Cause != "data" || !strings.Contains(w.Text, text) {
		s.TB.Errorf("got the warning %+v, want %q", w, text)
	}
}

func TestRestoredDump(t *testing.T) {
	for release, downgrade := range map[string][]string{"v0.1": nil, "v0.2": toRevision0, "v0.3": toRevision1, "current": {}} {
		t.Run(release, func(t *testing.T) {
			path, env := filepath.Join(t.TempDir(), "leases.db"), systemEnvironment()
			c := testConn(t, path)
			if downgrade == nil {
				c.mustRun(t, format2...)
			} else {
				openStore(t, path, env).wantWarning("")
				c.mustRun(t, downgrade...)
				c.mustRun(t, `INSERT INTO notes (name, version, note) VALUES ('name', 7, 'last run')`)
			}
			c.mustRun(t, asDumped...)
			m, err := MigrateURL(t.Context(), "sqlite:"+path, backend.MigrateOptions{DryRun: true})
			if err != nil || !slices.ContainsFunc(m.Steps, func(step string) bool { return strings.Contains(step, lostRecords) }) {
				t.Errorf("got the steps %q and the error %v", m.Steps, err)
			}
			s := openStore(t, path, env)
			s.wantWarning("restored from a dump")
			s.wantList(true, "last run")
			wantSteps(t, path)
			if c.queryNumber(t, `PRAGMA application_id`) != applicationID {
				t.Error("older programs cannot open the file")
			}
		})
	}
}

func TestSimilarTablesAreForeign(t *testing.T) {
	path := filepath.Join(t.TempDir(), "other.db")
	testConn(t, path).mustRun(t, `CREATE TABLE sessions (id)`, `CREATE TABLE leases (name, session, token)`, `CREATE TABLE notes (name, version, note)`)
	if err := openMustFail(t, path, systemEnvironment()); !strings.Contains(err.Error(), ErrForeign.Error()) {
		t.Error(err)
	}
}

func TestWarnsOfRestoreWhileRunning(t *testing.T) {
	s := newStore(t, systemEnvironment())
	s.MustAcquire(s.OpenSession(time.Hour), "name")
	s.wantWarning("")
	s.rawConn().mustRun(t, `DELETE FROM leases`, `UPDATE tokens SET last = 1`) // as .restore does
	s.wantWarning("earlier state")
}

func TestWarnsOfReplacedFile(t *testing.T) {
	s := newStore(t, systemEnvironment())
	for _, suffix := range fileSuffixes {
		if err := os.Remove(s.path + suffix); err != nil {
			t.Skipf("this system cannot delete a file that is open: %v", err)
		}
	}
	s.wantWarning("deleted or replaced")
}

func TestDiagnoseCrashAndFailover(t *testing.T) {
	testtier.Race(t)
	s := newStore(t, systemEnvironment())
	findings, err := s.Diagnose(s.Ctx)
	for _, check := range []string{"crash", "failover"} {
		if !slices.ContainsFunc(findings, func(f backend.Finding) bool { return f.Check == check }) {
			t.Errorf("%s is missing: %+v, %v", check, findings, err)
		}
	}
}
