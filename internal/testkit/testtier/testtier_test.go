package testtier

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestFlagsSelectLongTests(t *testing.T) {
	const childVariable = "TESTTIER_CHILD"
	if os.Getenv(childVariable) != "" {
		Long(t)
		return
	}
	for flags, want := range map[string]string{
		"":                        "--- SKIP",
		"-test.run=.":             "--- PASS",
		"-test.bench=.":           "--- PASS",
		"-test.run=. -test.short": "--- SKIP",
	} {
		cmd := exec.Command(os.Args[0], strings.Fields("-test.v "+flags)...)
		cmd.Env = append(os.Environ(), childVariable+"=1")
		if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("with %q: got %v and\n%swant %s", flags, err, out, want)
		}
	}
}
