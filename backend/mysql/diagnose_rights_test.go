package mysql

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestDiagnoseNamesMissingRights(t *testing.T) {
	s, a := newTestStore(t)
	database := s.database[strings.LastIndex(s.database, "/")+1:]
	a.MustExec("CREATE USER IF NOT EXISTS partial")
	a.MustExec("GRANT SELECT, INSERT ON " + database + ".* TO partial")
	for _, table := range []string{"session", "lease", "queue", "floor", "origin", "sweep_pause", "timed_note", "rate_tally"} {
		a.MustExec("GRANT UPDATE, DELETE ON " + database + ".simba_" + table + " TO partial")
	}
	for _, p := range procedures() {
		if p.name != "simba_notes_sweep" {
			a.MustExec("GRANT EXECUTE ON PROCEDURE " + database + "." + p.name + " TO partial")
		}
	}
	advice := func() string {
		user := openStore(t, "mysql://partial@"+server.For(t).Addr+"/"+database)
		findings, err := user.Diagnose(drivertest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range findings {
			if f.Check == "rights" {
				return f.Advice
			}
		}
		return ""
	}
	if got, want := advice(), "GRANT UPDATE, DELETE ON simba_note TO <user>; GRANT EXECUTE ON PROCEDURE simba_notes_sweep TO <user>"; got != want {
		t.Errorf("got the advice %q, want %q", got, want)
	}
	a.MustExec("GRANT UPDATE, DELETE, EXECUTE ON " + database + ".* TO partial")
	if got := advice(); got != "" {
		t.Errorf("with all grants, got the advice %q", got)
	}
}
