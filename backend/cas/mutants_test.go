package cas_test

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// mutant is a known bug: a change of the source that TestInterleavings must find.
type mutant struct {
	name  string
	edits []edit
	found string // the violation, or several separated by |
}

// edit replaces a text that occurs once in a file.
type edit struct{ file, old, new string }

const twoOwners, tokens, revived = "TWO OWNERS", "TOKEN", "REVIVED"

var mutants = []mutant{
	{"the observer's clock starts before the answer", []edit{
		{"observe.go", "e, err := s.kv.Get(ctx, key)", "asked := s.clock.Now()\n\t\te, err := s.kv.Get(ctx, key)"},
		{"observe.go", "if remaining := s.observe(id, record); ", "if remaining := s.observe(id, record, asked); "},
		{"observe.go", "record sessionRecord) (remaining", "record sessionRecord, asked ...actor.Instant) (remaining"},
		{"observe.go", "last = observation{record.Renewals, now, watched, afterGap}", "last = observation{record.Renewals, append(asked, now)[0], watched, afterGap}"},
	}, twoOwners + "|" + revived},
	{"an observer does not notice renewals, and deletes any version", []edit{
		{"observe.go", "if !known || record.Renewals > last.renewals {", "if !known {"},
		{"observe.go", "err = s.kv.Delete(ctx, key, e.Version)", "e, _ = s.kv.Get(ctx, key)\n\t\t\terr = s.kv.Delete(ctx, key, e.Version)"},
	}, twoOwners + "|" + revived},
	{"an expired session is not ended before its leases are taken", []edit{
		{"observe.go", "err = s.kv.Delete(ctx, key, e.Version)", "return nil, nil"},
	}, twoOwners + "|" + revived},
	{"a read that finds no session counts as its end", []edit{
		{"observe.go", `e.Version, err = s.put(ctx, key, record, "")`, "return nil, nil"},
	}, twoOwners},
	{"no second look at the own session", []edit{
		{"lease.go", "if err == nil {\n\t\t// The session may have expired", "if false {\n\t\t// The session may have expired"},
		{"session.go", "return sess, sess.checkAlive(ctx)", "return sess, nil"},
	}, revived},
	{"a read shows that the session owns a lease after an unknown outcome", []edit{
		{"lease.go", "if state.Session == a.id && a.owns(state.name, state.Token) {", "if state.Session == a.id {"},
	}, twoOwners + "|" + tokens},
	{"a lease is taken without comparing its version", []edit{
		{"lease.go", "written, err := s.writeLease(ctx, state, next)\n\tif errors.Is(err, ErrChanged) {\n\t\treturn false, nil", "written, err := s.writeLease(ctx, state, next)\n\tfor errors.Is(err, ErrChanged) {\n\t\tlatest, _ := s.readLease(ctx, state.name)\n\t\twritten, err = s.writeLease(ctx, latest, next)"},
	}, twoOwners + "|" + tokens},
	{"the floor is raised after the records are deleted", []edit{
		{"tokens.go", "if err := s.raiseFloor(ctx, last); err != nil {\n\t\treturn err\n\t}\n\treturn s.paced(", "defer s.raiseFloor(ctx, last)\n\treturn s.paced("},
	}, tokens},
	{"the creator of a record does not read the floor", []edit{
		{"lease.go", "if written.Created {", "if false {"},
	}, tokens},
	{"the creator of a record reads the floor before it creates the record", []edit{
		{"lease.go", "next.Created = state.version == \"\"", "if state.version == \"\" {\n\t\tstore, _, _ := s.readState(ctx)\n\t\tnext.Token = max(next.Token, store.Floor+1)\n\t}"},
	}, tokens},
	{"a session trusts its last renewal for two leases", []edit{
		{"session.go", "if age < sess.lease/2 &&", "if age < 2*sess.lease &&"},
	}, revived},
}

var buildMutants = flag.Bool("mutants", false, "run TestInterleavingsFindMutants")

// TestInterleavings finds each of the mutants. This test runs it on copies of the package with one bug each.
func TestInterleavingsFindMutants(t *testing.T) {
	if !*buildMutants {
		t.Skip("builds the package once for each bug: make mutants")
	}
	folder, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			temp := t.TempDir()
			replace := make(map[string]string)
			texts := make(map[string]string)
			for _, e := range m.edits {
				if texts[e.file] == "" {
					text, err := os.ReadFile(e.file)
					if err != nil {
						t.Fatal(err)
					}
					texts[e.file] = string(text)
				}
				if n := strings.Count(texts[e.file], e.old); n != 1 {
					t.Fatalf("%s has this text %d times, want once: %s", e.file, n, e.old)
				}
				texts[e.file] = strings.Replace(texts[e.file], e.old, e.new, 1)
				changed := filepath.Join(temp, e.file)
				if err := os.WriteFile(changed, []byte(texts[e.file]), 0o600); err != nil {
					t.Fatal(err)
				}
				replace[filepath.Join(folder, e.file)] = changed
			}
			overlay, err := json.Marshal(map[string]any{"Replace": replace})
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(temp, "overlay.json"), overlay, 0o600); err != nil {
				t.Fatal(err)
			}
			test := exec.Command("go", "test", "-vet=off", "-overlay", filepath.Join(temp, "overlay.json"), "-run", "^TestInterleavings$", ".", "-seeds", "20000")
			output, err := test.CombinedOutput()
			found := false
			for violation := range strings.SplitSeq(m.found, "|") {
				found = found || strings.Contains(string(output), violation)
			}
			if err == nil || !found {
				t.Errorf("TestInterleavings found no violation %s (%v):\n%s", m.found, err, output)
			}
			t.Logf("%s", output)
		})
	}
}
