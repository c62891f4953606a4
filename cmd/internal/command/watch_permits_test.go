//go:build unix

package command

import (
	"strings"
	"testing"
	"time"
)

func TestWatchShowsTheHoldersOfPermitsAndReadLocks(t *testing.T) {
	for _, name := range []string{"x", strings.Repeat("x", 128)} {
		for _, kind := range []string{"slot", "reader"} {
			inVirtualTime(t, func(e *localEnv) {
				locks := e.holdPermits(name, kind)
				r := e.start("watch " + name)
				for _, l := range locks {
					time.Sleep(9 * time.Second)
					l.Release(e.t.Context())
				}
				r.stopAfter(9*time.Second).expect(143, "TIME…",
					"…  web-1, web-2, web-3  …-", "…  web-2, web-3  …held for 10s", "…  web-3  …held for 10s", "…  (vacant)  …",
					"", "IN …", "…", "…", "…", "…")
			})
		}
	}
}

func TestWatchNoticesPermitsOfANameThatWasVacant(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		r := e.start("watch x --json")
		time.Sleep(9 * time.Second)
		e.hold("a", "x:slot.77", time.Hour)
		time.Sleep(9 * time.Second)
		e.hold("b", "x:slot.400", time.Hour)
		r.stopAfter(9*time.Second).expect(143, `{…"name":"x","held":false…}`,
			`{…"name":"x","held":true,"holder":"a"…"holders":[{"name":"x:slot.77"…}]}`,
			`{…"name":"x","held":true,"holder":"a"…"holders":[{"name":"x:slot.77"…},{"name":"x:slot.400"…}]}`)
	})
}

func TestWatchFollowsALockFromAWriterToItsReaders(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		writer := must(e.client("writer").RWLock("x").Lock(e.t.Context()))
		r := e.start("watch x --json")
		time.Sleep(9 * time.Second)
		e.hold("reader", "x:reader.3", 20*time.Second)
		writer.Release(e.t.Context())
		r.stopAfter(time.Minute).expect(143, `{…"holder":"writer"…}`, `{…"holder":"reader"…}`, `{…"held":false…}`)
	})
}
