package sqlite

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
)

// bootClock counts from the start of the machine, also while the machine is asleep. All processes of a machine
// share it, including those in containers: in a time namespace, CLOCK_BOOTTIME is shifted by a constant, which
// bootClock subtracts.
type bootClock struct{ shift time.Duration }

func (c bootClock) Now() actor.Instant { return actor.SystemClock{}.Now().Add(-c.shift) }

func sharedClock() (actor.Clock, error) {
	// Kernels without this file have no time namespaces. If /proc is missing, the shift cannot be determined.
	text, err := os.ReadFile("/proc/self/timens_offsets")
	if errors.Is(err, os.ErrNotExist) {
		if _, err := os.Stat("/proc/self/stat"); err != nil {
			return nil, fmt.Errorf("simba: sqlite: /proc must be mounted, to find out whether the clock of this process is shifted: %w", err)
		}
		return bootClock{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("simba: sqlite: reading the shift of the clock: %w", err)
	}
	// The file describes future child processes. It also describes this process, unless this process has
	// prepared another namespace for its children, as unshare --time does without --fork.
	own, _ := os.Readlink("/proc/self/ns/time")
	next, _ := os.Readlink("/proc/self/ns/time_for_children")
	if own != next {
		return nil, fmt.Errorf("simba: sqlite: this process is in the time namespace %s and its children will be in %s, so the shift of its clock is unknown; start the process in the namespace in which it shall run", own, next)
	}
	shift, err := boottimeShift(string(text))
	if err != nil {
		return nil, fmt.Errorf("simba: sqlite: /proc/self/timens_offsets: %w", err)
	}
	return bootClock{shift}, nil
}

// boottimeShift returns the shift from the line of CLOCK_BOOTTIME, "boottime SECONDS NANOSECONDS". Kernels
// before 5.7 write the number of the clock instead of its name.
func boottimeShift(text string) (time.Duration, error) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) != 3 || f[0] != "boottime" && f[0] != "7" {
			continue
		}
		seconds, err1 := strconv.ParseInt(f[1], 10, 64)
		nanos, err2 := strconv.ParseInt(f[2], 10, 64)
		if err := errors.Join(err1, err2); err != nil {
			return 0, err
		}
		return time.Duration(seconds)*time.Second + time.Duration(nanos), nil
	}
	return 0, fmt.Errorf("%q has no line for the clock boottime", text)
}
