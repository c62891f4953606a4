//go:build linux || darwin

package child

import (
	"encoding/binary"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func newControlPipe(t *testing.T) (guardEnd, control *os.File) {
	t.Helper()
	guardEnd, control, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { guardEnd.Close(); control.Close() })
	return guardEnd, control
}

func writeDeadline(t *testing.T, control *os.File, deadline int64) {
	t.Helper()
	if _, err := control.Write(binary.NativeEndian.AppendUint64(nil, uint64(deadline))); err != nil {
		t.Fatal(err)
	}
}

func TestControlPipeClosed(t *testing.T) {
	guardEnd, control := newControlPipe(t)
	writeDeadline(t, control, sleepAwareNow()+int64(time.Hour))
	control.Close()
	if waitForDeadline(int(guardEnd.Fd())) {
		t.Error("expired an hour early")
	}
}

func TestDeadlinePasses(t *testing.T) {
	guardEnd, control := newControlPipe(t)
	deadline := sleepAwareNow() + int64(30*time.Millisecond)
	writeDeadline(t, control, deadline)
	if !waitForDeadline(int(guardEnd.Fd())) {
		t.Error("not expired")
	}
	if early := deadline - sleepAwareNow(); early > 0 {
		t.Errorf("expired %v early", time.Duration(early))
	}
}

// TestLastDeadlineCounts: a guard that was not scheduled for a while finds an expired deadline and its replacement. Only the last one
// counts.
func TestLastDeadlineCounts(t *testing.T) {
	guardEnd, control := newControlPipe(t)
	writeDeadline(t, control, sleepAwareNow()-1)
	writeDeadline(t, control, sleepAwareNow()+int64(time.Hour))
	expired := make(chan bool)
	go func() { expired <- waitForDeadline(int(guardEnd.Fd())) }()
	control.Close()
	if <-expired {
		t.Error("expired at a deadline that had been replaced")
	}
	guardEnd, control = newControlPipe(t)
	writeDeadline(t, control, sleepAwareNow()+int64(time.Hour))
	writeDeadline(t, control, sleepAwareNow()-1)
	if !waitForDeadline(int(guardEnd.Fd())) {
		t.Error("not expired, although the last deadline was earlier")
	}
}

// TestGuardRefusesForeignGroup: a user who types the guard's argument into a shell script must not lose the script.
func TestGuardRefusesForeignGroup(t *testing.T) {
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(exe, guardArg, "1").CombinedOutput()
	if code := err.(*exec.ExitError).ExitCode(); code != guardMisuse || !strings.Contains(string(out), guardArg) {
		t.Errorf("exit %d: %s", code, out)
	}
}
