package postgres

import (
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestDiagnoseNamesMissingRights(t *testing.T) {
	db := server.For(t)
	url, o := newSchema(t, db)
	admin := connect(t, db)
	admin.MustExec(o.expand(`CREATE ROLE {{schema}} LOGIN; GRANT USAGE ON SCHEMA {{schema}} TO {{schema}};
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {{schema}} TO {{schema}}`))
	s := openStore(t, strings.Replace(url, "postgres@", o.Schema+"@", 1))
	for _, revoked := range []string{"", "INSERT, UPDATE ON {{schema}}.note", "DELETE ON {{schema}}.lease", "UPDATE ON {{schema}}.forgotten"} {
		want := ""
		if revoked != "" {
			admin.MustExec(o.expand("REVOKE " + revoked + " FROM {{schema}}"))
			want = "GRANT " + strings.ReplaceAll(revoked, "{{schema}}", o.Schema) + " TO <user>"
		}
		findings, err := s.Diagnose(drivertest.Context(t))
		got := ""
		if i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == "rights" }); i >= 0 {
			got = findings[i].Advice
		}
		if got != want {
			t.Errorf("got the advice %q and the error %v, want %q", got, err, want)
		}
		admin.MustExec(o.expand("GRANT ALL ON ALL TABLES IN SCHEMA {{schema}} TO {{schema}}"))
	}
}

// grantAsInTheManual creates a role with the name of the schema and no further rights.
func grantAsInTheManual(t *testing.T, admin *testConn, o Options) {
	admin.MustExec(o.expand("CREATE ROLE {{schema}} LOGIN; REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {{schema}} FROM PUBLIC"))
	page, err := os.ReadFile("../../docs/backends/postgres.md")
	if err != nil {
		t.Fatal(err)
	}
	names := strings.NewReplacer("simba", o.Schema, "app", o.Schema)
	for _, grant := range regexp.MustCompile(`(?m)^GRANT .*`).FindAllString(string(page), -1) {
		admin.MustExec(names.Replace(grant))
	}
}

// Hardened databases do not let PUBLIC execute functions.
func TestGrantsWithoutPublicExecute(t *testing.T) {
	db, ctx := server.For(t), drivertest.Context(t)
	url, o := newSchema(t, db)
	admin := connect(t, db)
	grantAsInTheManual(t, admin, o)
	s := openStore(t, strings.Replace(url, "postgres@", o.Schema+"@", 1))
	session := s.OpenSession(time.Hour)
	for name, err := range s.CallAll(session, backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}) {
		if err != nil {
			t.Errorf("%s with the grants of the manual: %v", name, err)
		}
	}

	admin.MustExec(o.expand("REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA {{schema}} FROM {{schema}}"))
	findings, err := s.Diagnose(ctx)
	i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == "rights" })
	if !errors.Is(err, ErrPrivilege) || i < 0 {
		t.Fatalf("got %+v, %v; want the missing grant", findings, err)
	}
	admin.MustExec(strings.ReplaceAll(findings[i].Advice, "<user>", o.Schema))
	s.MustAcquire(s.OpenSession(time.Hour), "other")

	admin.MustExec(o.expand(`CREATE FUNCTION {{schema}}.guard(int) RETURNS int LANGUAGE sql AS 'SELECT 1';
		REVOKE EXECUTE ON FUNCTION {{schema}}.guard(int) FROM PUBLIC`))
	if findings, err := s.diagnoseRights(ctx); err != nil || len(findings) > 0 {
		t.Errorf("beside a function of the application: got %+v, %v", findings, err)
	}
}
