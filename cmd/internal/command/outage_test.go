//go:build unix

package command

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

var errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

const triesAgain = `! WARN "simba: the store is unavailable; trying again" …refused…`

func TestCommandsOutlastAnOutageAtTheirStart(t *testing.T) {
	for line := range runners {
		inVirtualTime(t, func(e *localEnv) {
			cmd := e.vanishingCommand(0) // it fails when its turn has come
			vanish, up := e.before, time.Now().Add(8*time.Second)
			e.onCall(func(ctx context.Context, call string) error {
				if time.Now().Before(up) {
					return errRefused
				}
				return vanish(ctx, call)
			})
			_, out := e.start(line + " -- " + cmd).stopAfter(time.Minute).wait()
			if strings.Count(out, "trying again") != 1 || !strings.Contains(out, "no such file") {
				e.t.Errorf("%s: got\n%s\nwant one warning, and an attempt to start CMD", line, out)
			}
		})
	}
}

func TestLimitOfAnOutageAtTheStart(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.fail("Connect", errRefused)
		for line, limit := range map[string]time.Duration{
			"run x": connectTimeout, "once x --key k": connectTimeout, "lock x --timeout 0s": connectTimeout,
			"once x --per 1d --tz UTC --timeout 2m": 2 * time.Minute, "lock x --timeout 3s --skipped-code 0": 3 * time.Second,
		} {
			e.expectAfter(limit, line+" -- true", 69, triesAgain, "! simba: …refused")
		}
		e.start("lock x --timeout 1h -- true").stopAfter(time.Minute).expect(143, triesAgain)
		e.expectAfter(0, "status", 69, "! simba: …refused")

		e.hang("Connect")
		e.expectAfter(time.Minute, "lock x --timeout 1m --log-level error -- true", 69, "! simba: timed out after 10s")

		for err, code := range map[error]int{backend.ErrURL: 64, backend.ErrPermission: 69, backend.ErrVersion: 69} {
			e.fail("Connect", err)
			e.expectAfter(0, "once x --key k --timeout 10m -- true", code, "! "+err.Error())
		}
	})
}

func TestOutageCountsTowardsTheTimeout(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		e.fail("Connect", errRefused)
		time.AfterFunc(30*time.Second, func() { e.fail("", nil) })
		e.expectAfter(time.Minute, "lock x --timeout 1m -- true", 75, triesAgain, `! simba: …held by "other"…`)
	})
}

func TestOnlyAHolderMeans75(t *testing.T) {
	lines := []string{
		"lock x --timeout 0s", "lock x --timeout 20s", "lock x --timeout 0s --skipped-code 0", "once x --key k --timeout 20s",
		"lock x --timeout 20s --limit 2", "lock x --timeout 0s --shared", "lock x --timeout 1ms --exclusive",
	}
	inVirtualTime(t, func(e *localEnv) {
		refuse := func() { e.fail("Acquire", backend.ErrPermission) }
		for _, breakStore := range []func(){refuse, func() { e.hang("Acquire") }} {
			breakStore()
			for _, line := range lines {
				if code, out := e.start(line + " -- true").wait(); code != 69 {
					e.t.Errorf("%s: got %d and\n%s", line, code, out)
				}
			}
		}
		e.hold("other", "x", time.Hour)
		e.onCall(func(context.Context, string) error { time.Sleep(time.Second); return nil })
		e.expect("lock x --timeout 1ms -- true", 75, `! simba: …held by "other"…`)
	})
}

func TestLockSkipsQuietly(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		e.expect("lock x --timeout 0s --skipped-code 0 -- true", 0)
		e.expect("lock x --timeout 1m --skipped-code 75 -- true", 75)
		e.expect("lock x --skipped-code 0 -- true", 64, "! simba: --skipped-code needs --timeout; …")
		e.expect("lock x --timeout 0s --skipped-code 256 -- true", 64, "! simba: --skipped-code: invalid value 256: …")
	})
}

// A headless Service has no address while its server restarts.
func TestTimeoutOutlastsAMissingHostName(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.hold("other", "x", time.Hour)
		e.fail("Connect", &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "db", IsNotFound: true}})
		time.AfterFunc(30*time.Second, func() { e.fail("", nil) })
		e.expectAfter(time.Minute, "lock x --timeout 1m -- true", 75, "! WARN …no such host…", `! simba: …held by "other"…`)
	})
}

func TestAwaitStoreOutlastsAnyOutage(t *testing.T) {
	for _, line := range []string{"run x", "schedule x --every 1s", "share x --partitions 1"} {
		inVirtualTime(t, func(e *localEnv) {
			cmd := e.vanishingCommand(0) // it fails when its turn has come
			vanish := e.before
			e.fail("Connect", errRefused)
			time.AfterFunc(150*time.Second, func() { e.onCall(vanish) })
			_, out := e.start(line + " --await-store -- " + cmd).stopAfter(3 * time.Minute).wait()
			if strings.Count(out, "trying again") != 3 || !strings.Contains(out, "no such file") {
				e.t.Errorf("%s: got\n%s\nwant a warning each minute, and an attempt to start CMD", line, out)
			}
		})
	}
}

func TestAwaitStoreEndsAfterAMistakeOrASignal(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		const line = "run x --await-store -- true"
		for err, code := range map[error]int{backend.ErrURL: 64, backend.ErrPermission: 69, backend.ErrVersion: 69} {
			e.fail("Connect", err)
			e.expectAfter(0, line, code, "! "+err.Error())
		}
		e.expectAfter(0, "--store test:?max_lease=2s "+line, 64, "! simba: --lease 15s is longer than …")
		e.fail("Connect", errRefused)
		e.start(line).stopAfter(30*time.Second).expect(143, triesAgain)
	})
}
