package postgres

import (
	"slices"
	"strings"
	"testing"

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
