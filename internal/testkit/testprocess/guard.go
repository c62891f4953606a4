package testprocess

import (
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"testing"
)

// heavyPackage matches a line of GODEBUG=inittrace=1 about a store, or a package that all of them need.
var heavyPackage = regexp.MustCompile(`(?m)^init (net|crypto/tls|modernc\.org/libc|\S+/simba|\S+/simba/backend/\S+) .*`)

// CheckLightGuard checks that a guard of the command at this path starts its work before the stores
// are initialized.
func CheckLightGuard(t *testing.T, program string) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows needs no guard")
	}
	guard := exec.Command(program, "__guard-process-group-for", "1") // it exits without a control socket
	guard.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := guard.CombinedOutput()
	if !regexp.MustCompile(`(?s)init os .*is an internal argument`).Match(trace) {
		t.Fatalf("got %v and no trace of a guard:\n%s", err, trace)
	}
	for _, line := range heavyPackage.FindAll(trace, -1) {
		t.Errorf("before the guard: %s", line)
	}
}
