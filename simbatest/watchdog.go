package simbatest

import (
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// watchdog notices from outside of a synctest bubble that its virtual time cannot pass.
type watchdog struct {
	steps  atomic.Uint64 // counts the progress within the bubble
	bubble atomic.Value  // its name in stack traces, such as "synctest bubble 7"
}

var errSQLWaits = errors.New("virtual time cannot pass, because database/sql waits for a statement that is blocked")

var bubbleName = regexp.MustCompile(`synctest bubble \d+`)

// enter must be called within the bubble.
func (w *watchdog) enter() {
	var header [128]byte
	w.bubble.Store(string(bubbleName.Find(header[:runtime.Stack(header[:], false)])))
}

// await waits for done. It returns an error after 20 s of real time without a step, or after 2 s if
// goroutines only wait for a mutex. It counts ticks, so that a stall of the machine does not count.
func (w *watchdog) await(done <-chan struct{}) error {
	const tick, mutexTicks, maxTicks = 100 * time.Millisecond, 20, 200
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for last, idle := uint64(0), 0; ; {
		select {
		case <-done:
			w.steps.Load() // see runCase
			return nil
		case <-ticker.C:
		}
		if now := w.steps.Load(); now != last {
			last, idle = now, 0
		}
		if idle++; idle != mutexTicks && idle != maxTicks {
			continue
		}
		stacks, onlyMutexes := w.obstacles()
		if onlyMutexes && strings.Contains(stacks, "database/sql.(*") {
			return fmt.Errorf("%w; use each transaction or connection on one goroutine, "+
				"and let the driver block only in effects:\n\n%s", errSQLWaits, stacks)
		} else if onlyMutexes {
			return fmt.Errorf("virtual time cannot pass, because a goroutine waits for a mutex that another one holds "+
				"during an effect, a call of the client or a sleep; use a channel with one slot in its place:\n\n%s", stacks)
		} else if idle == maxTicks {
			return fmt.Errorf("virtual time cannot pass, because a goroutine spins, or waits for the network or for "+
				"a channel from outside of the test's setup:\n\n%s", stacks)
		}
	}
}

// obstacles returns the stacks of the first few goroutines that keep the time from passing.
func (w *watchdog) obstacles() (stacks string, onlyMutexes bool) {
	bubble, _ := w.bubble.Load().(string)
	dump := make([]byte, 64<<20)
	var found []string
	for stack := range strings.SplitSeq(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
		header, _, _ := strings.Cut(stack, "\n")
		if bubble != "" && bubbleName.FindString(header) == bubble && !strings.Contains(header, "(durable)") {
			found = append(found, stack)
		}
	}
	onlyMutexes = len(found) > 0 && !slices.ContainsFunc(found, func(stack string) bool {
		header, _, _ := strings.Cut(stack, "\n")
		return !strings.Contains(header, "Mutex.")
	})
	return strings.Join(found[:min(len(found), 2)], "\n\n"), onlyMutexes
}
