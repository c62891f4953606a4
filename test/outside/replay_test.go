package outside

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestMissingFencingIsFound makes the edit that docs/testing.md suggests, and then runs the command
// that the failure prints.
func TestMissingFencingIsFound(t *testing.T) {
	folder := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(folder+"/"+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return folder + "/" + name
	}
	edited := write("edited.go", strings.Replace(read(t, "check_test.go"), "db.Fenced(p, t.Name(), t.Token())", "db.Unfenced(p)", 1))
	overlay := write("overlay.json", fmt.Sprintf(`{"Replace": {"check_test.go": %q}}`, edited))
	story := regexp.MustCompile(`(?s)the smallest failing case:(.*FAULT 1: is paused.*issued twice.*)Replay: go test -run '\^TestInvoices\$' (\S+)`)
	run := func(seed string) []string {
		out, err := exec.Command("go", "test", "-vet=off", "-overlay", overlay, "-run", "^TestInvoices$", "-rapid.nofailfile", "-rapid.shrinktime=1h", seed).CombinedOutput()
		match := story.FindStringSubmatch(string(out))
		if err == nil || match == nil {
			t.Fatalf("want a failure with a story, got %v:\n%s", err, out)
		}
		return match
	}
	first := run("-rapid.seed=1")
	t.Log(first[0])
	if again := run(first[2]); again[1] != first[1] {
		t.Errorf("the replay tells a different story:%s", again[1])
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
