//go:build linux

package oracle_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A program uses only the public API, and runs on two replicas for nine minutes of virtual time.
// Its store stalls for 6 s. One more program runs a guard on PostgreSQL.

// runPrograms runs the scenarios of package programs that match a regexp.
func (v version) runPrograms(t *testing.T, only string, seed uint64) (r results) {
	output := filepath.Join(t.TempDir(), "results.json")
	cmd := exec.CommandContext(t.Context(), v.path("programs"),
		"-output", output, "-only", only, "-seed", fmt.Sprint(seed), "-postgres", must(postgres.Get()).URL,
		"-test.timeout=10m", fmt.Sprint("-test.v=", *story))
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400") // the fastest way to run virtual time
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v: %v\n%s", cmd, err, out)
		return nil
	}
	if *story {
		t.Logf("%s", out)
	}
	check(json.Unmarshal(must(os.ReadFile(output)), &r))
	return r
}
