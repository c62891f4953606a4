//go:build unix

package command

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

var jsonFields = []string{"held", "holder", "name", "remaining_ms", "session", "since", "token"}

// checkFields checks that an object has exactly the documented fields, with their types.
func checkFields(t *testing.T, object map[string]any, more ...string) {
	t.Helper()
	want := slices.Sorted(slices.Values(append(more, jsonFields...)))
	if got := slices.Sorted(maps.Keys(object)); !slices.Equal(got, want) {
		t.Errorf("got the fields %q, want %q", got, want)
	}
	for field, value := range object {
		ok := false
		switch field {
		case "held":
			_, ok = value.(bool)
		case "holders":
			_, ok = value.([]any)
		case "token", "remaining_ms":
			_, ok = value.(float64)
		default:
			_, ok = value.(string)
		}
		if !ok {
			t.Errorf("%s is %v", field, value)
		}
	}
}

func TestStatus(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.store() // creates the file
	if got := w.mustRun("status"); got != "No lease is held.\n" {
		t.Errorf("nothing held: got %q", got)
	}
	if got := w.mustRun("status", "--json"); got != "[]\n" {
		t.Errorf("nothing held: got %q", got)
	}
	p := w.start("lock", "b", "--id", "the holder", "--lease", "30s", "--", "sh", "-c", exitsOnInput)
	token := p.beginToken()
	w.checkStatusJSON(token)
	w.checkStatusTable(token)
	p.writeLine("0")
	p.expectExit(0)
	if got := w.mustRun("status"); got != "No lease is held.\n" {
		t.Errorf("after the release: got %q", got)
	}
}

// TestReadingCreatesNoFile: commands that only read do not create a file. Otherwise a typing error in the path would look like a
// store without leases.
func TestReadingCreatesNoFile(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	path := w.path("typo.db")
	for _, args := range [][]string{{"status"}, {"status", "x"}, {"watch", "x"}, {"stepdown", "x"}} {
		code, stdout, stderr := w.run(append(args, "--store", "sqlite:"+path)...)
		if code != exit.Unavailable || stdout != "" || !strings.Contains(stderr, path+": there is no lease file yet") {
			t.Errorf("%q: exit code %d, stdout %q, stderr %q", args, code, stdout, stderr)
		}
	}
	if files, err := filepath.Glob(path + "*"); err != nil || len(files) > 0 {
		t.Errorf("there are %q, %v", files, err)
	}
}

func (w *testEnv) checkStatusJSON(token uint64) {
	t := w.t
	t.Helper()
	var objects []map[string]any
	if err := json.Unmarshal([]byte(w.mustRun("status", "c", "b", "--json")), &objects); err != nil || len(objects) != 2 {
		t.Fatalf("got %v, %v", objects, err)
	}
	checkFields(t, objects[0])
	checkFields(t, objects[1], "holders") // simba lock is a writer
	vacant, held := w.status("c"), w.status("b")
	if vacant != (holderJSON{Name: "c"}) {
		t.Errorf("vacant: got %+v", vacant)
	}
	session, remaining := held.Session, held.RemainingMS
	since := time.UnixMicro(int64(token)).UTC().Format("2006-01-02T15:04:05.000Z")
	if held != (holderJSON{"b", true, "the holder", token, session, since, remaining}) || session == "" || remaining <= 0 || remaining > 30_000 {
		t.Errorf("held: got %+v", held)
	}
	if all := w.mustRun("status", "--json"); json.Unmarshal([]byte(all), &objects) != nil || len(objects) != 1 || objects[0]["session"] != session {
		t.Errorf("all held leases: got %s", all)
	}
}

func (w *testEnv) checkStatusTable(token uint64) {
	w.t.Helper()
	want := regexp.MustCompile(fmt.Sprintf(`^NAME +HOLDER +TOKEN +SINCE +REMAINING
a +\(vacant\) +- +- +-
b +the holder +%d +[\d :-]+ +[\d.]+s
$`, token))
	if got := w.mustRun("status", "a", "b"); !want.MatchString(got) {
		w.t.Errorf("got\n%swant %s", got, want)
	}
}

func TestWatch(t *testing.T) {
	testtier.Race(t)
	t.Parallel()
	w := newTestEnv(t)
	w.store() // creates the file
	asJSON, table := w.start("watch", "x", "--json"), w.start("watch", "x")
	next := func() holderJSON {
		t.Helper()
		line := asJSON.line()
		var object map[string]any
		var h holderJSON
		if err := json.Unmarshal([]byte(line), &object); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		checkFields(t, object, "time")
		if err := json.Unmarshal([]byte(line), &h); err != nil {
			t.Fatal(err)
		}
		return h
	}
	row := func(pattern string) {
		t.Helper()
		if line := table.line(); !regexp.MustCompile(pattern).MatchString(line) {
			t.Errorf("got the line %q, want %s", line, pattern)
		}
	}

	row(`^TIME +HOLDER +TOKEN +BEFORE$`)
	if h := next(); h != (holderJSON{Name: "x"}) {
		t.Errorf("at first: got %+v", h)
	}
	row(`^\d\d:\d\d:\d\d\.\d\d\d +\(vacant\) +- +-$`)

	// No other process contends, so the first attempt wins.
	p := w.start("lock", "x", "--timeout", "0", "--id", "the holder", "--", "sh", "-c", exitsOnInput)
	token := p.beginToken()
	if h := next(); !h.Held || h.Token != token || h.Holder != "the holder" || h.Session == "" || h.RemainingMS <= 0 {
		t.Errorf("held with token %d: got %+v", token, h)
	}
	row(fmt.Sprintf(`^[\d:.]+ +the holder +%d +free for [\d.]+\w+$`, token))

	p.writeLine("0")
	p.expectExit(0)
	if h := next(); h != (holderJSON{Name: "x"}) {
		t.Errorf("after the release: got %+v", h)
	}
	row(`\(vacant\) +- +held for [\d.]+\w+$`)

	asJSON.signal(syscall.SIGTERM)
	asJSON.expectExit(143)
	table.signal(syscall.SIGINT)
	table.expectExit(130)
	summary := regexp.MustCompile(`^
IN [\w.]+ +TIMES +TOTAL +LONGEST
(\(vacant\) +2 .*\nthe holder +1 .*\n|the holder +1 .*\n\(vacant\) +2 .*\n)$`)
	if rest := table.readRest(); !summary.MatchString(rest) || table.stderr.String() != "" {
		t.Errorf("at the end: got %q, stderr %q", rest, table.stderr)
	}
	if asJSON.readRest() != "" || asJSON.stderr.String() != "" {
		t.Errorf("at the end: stderr %q", asJSON.stderr)
	}
}
