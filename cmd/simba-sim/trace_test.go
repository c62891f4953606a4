package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/simba-go/simba/sim"
)

func TestEditedTraces(t *testing.T) {
	path := filepath.Join(t.TempDir(), "trace.json")
	if err := newTrace("", nil, simulate(nil, sim.Random(1), false).decisions, nil).write(path); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	replay := func(text string) (string, error) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		cmd := root()
		cmd.SetOut(&out)
		cmd.SetArgs([]string{"replay", path})
		err := cmd.Execute()
		return out.String(), err
	}
	clean := string(data)
	want, _ := replay(clean)
	utf16, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean)
	for name, text := range map[string]string{"BOM": "\ufeff" + clean, "CRLF": strings.ReplaceAll(clean, "\n", "\r\n"), "UTF-16": utf16} {
		if got, err := replay(text); err != nil || got != want {
			t.Errorf("%s: the replay differs; error: %v", name, err)
		}
	}
	for field, prefix := range map[string]string{`"label":"`: "unknown ", `"value":`: "99", `"number":`: "99"} {
		out, err := replay(strings.Replace(clean, field, field+prefix, 1))
		if err == nil || !strings.Contains(err.Error(), "does not apply") || exitCode(err) != exitUsage || out != "" {
			t.Errorf("a wrong %s gives the error %v, and %d bytes of output", field, err, len(out))
		}
	}
	if _, err := replay(strings.Replace(clean, `"decisions"`, `"decision"`, 1)); err == nil || exitCode(err) != exitUsage {
		t.Errorf("a trace without its list of decisions gives the error %v", err)
	}
}

func FuzzTrace(f *testing.F) {
	f.Add([]byte(`{"format":"simba-sim trace 1","decisions":[{"label":"margin","number":1,"value":1}]}`))
	f.Add([]byte(`{"format":"` + strings.Repeat("x", 5000) + `"}`))
	f.Add([]byte(`{"seed":` + strings.Repeat("9", 5000) + `}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		tr, err := parseTrace("trace.json", data)
		if err == nil {
			err = tr.checkApplied("trace.json", simulate(nil, tr.Decisions.Chooser(), false))
		}
		if err != nil && len(err.Error()) > 1000 {
			t.Errorf("an error of %d bytes", len(err.Error()))
		}
	})
}

func TestHugeTrace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "trace.json")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 65<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := readTrace(path); err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("got %v", err)
	}
}

func TestLargeWrongTraceNeedsLittleMemory(t *testing.T) {
	for _, element := range []string{"{},", "null,", "0,", "[],", `{"label":"a"},`} {
		data := []byte(`{"format":"simba-sim trace 1","decisions":[` + strings.Repeat(element, 1<<19) + "{}]}")
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := parseTrace("wrong.json", data)
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), "wrong.json: decision 1") {
			t.Errorf("%s: got %v", element, err)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > uint64(len(data)) {
			t.Errorf("%s: %d bytes were allocated for a file of %d", element, used, len(data))
		}
	}
}
