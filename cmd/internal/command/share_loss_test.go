//go:build unix

package command

import (
	"strings"
	"syscall"
	"testing"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestShareWarnsOnceOfAnOutage(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	const partitions = 3
	w, server := startRedis(t)
	w.run("migrate", "--new")
	p := w.start("share", "x", "--partitions", "3", "--lease", "4s", "--", "sh", "-c", "echo begin; exec sleep 100")
	awaitStarts := func() {
		for range partitions {
			p.expectLine("begin")
		}
	}
	awaitStarts()
	servers.Check(t, server.Pause())
	w.waitFor("the end of the session", func() bool { return strings.Contains(p.stderr.String(), "session ended") })
	servers.Check(t, server.Resume())
	awaitStarts()
	p.signal(syscall.SIGTERM)
	p.wait()
	expectEqual(t, "the warnings in "+p.stderr.String(), strings.Count(p.stderr.String(), "contending again"), 1)
}
