package sqlite

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

func TestBoottimeShift(t *testing.T) {
	for _, c := range []struct {
		text string
		want time.Duration
	}{
		{"monotonic           0         0\nboottime            0         0\n", 0},
		{"monotonic         -30         0\nboottime         1000       500\n", 1000*time.Second + 500},
		{"monotonic           5         0\nboottime           -1 999999999\n", -1},
		{"1         7         0\n7        -7         0\n", -7 * time.Second},
	} {
		if got, err := boottimeShift(c.text); err != nil || got != c.want {
			t.Errorf("boottimeShift(%q) = %v, %v, want %v", c.text, got, err, c.want)
		}
	}
	for _, text := range []string{"", "monotonic 0 0\n", "boottime x 0\n", "boottime 0\n"} {
		if got, err := boottimeShift(text); err == nil {
			t.Errorf("boottimeShift(%q) = %v, want an error", text, got)
		}
	}
}

// A process in a container with a shifted clock reads the same deadlines.
func TestTimeNamespace(t *testing.T) {
	unshare := []string{"unshare", "--user", "--map-root-user", "--time", "--boottime", "1000000", "--fork", "--kill-child"}
	if out, err := exec.Command(unshare[0], append(unshare[1:], "true")...).CombinedOutput(); err != nil {
		t.Skipf("this system cannot create a time namespace: %v: %s", err, out)
	}
	s := newStore(t, systemEnvironment())
	session := s.OpenSession(time.Minute)
	s.MustAcquire(session, "name")

	cmd := command("hold", s.path, "name", "1m")
	cmd.Args = append(unshare, cmd.Args...)
	cmd.Path, _ = exec.LookPath("unshare")
	inside := testprocess.Start(t, cmd)
	line := inside.Line()
	left, err := time.ParseDuration(strings.TrimPrefix(line, "held for "))
	if err != nil || left <= 0 || left > time.Minute {
		t.Errorf("the process in the namespace reported %q, want \"held for\" at most a minute", line)
	}
	s.MustRenew(session)
}
