package zookeeper

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// reachQuota does the work of setquota, with a hard limit of what the namespace uses. unit is
// "count" or "byte".
func (s *store) reachQuota(unit string) {
	c, quota := s.rawClient(), "/zookeeper/quota"+s.tree.root
	for _, node := range []string{"", "/zookeeper_limits", "/zookeeper_stats"} {
		must(c.Create(quota+node, []byte("count=-1,bytes=-1"), zk.FlagPersistent, zk.WorldACL(zk.PermAll)))
	}
	stats, _, err := c.Get(quota + "/zookeeper_stats")
	must(0, err)
	var nodes, bytes int
	must(fmt.Sscanf(string(stats), "count=%d,bytes=%d", &nodes, &bytes))
	used := map[string]int{"count": nodes, "byte": bytes}
	limit := fmt.Appendf(nil, "count=-1,bytes=-1=;%sHardLimit=%d", unit, used[unit])
	must(c.Set(quota+"/zookeeper_limits", limit, -1))
}

func TestFullNamespaceFreesItself(t *testing.T) {
	t.Parallel()
	note := backend.Note{Version: 1, Text: "done"}
	open := func(o *drivertest.NoteOwner) { o.OpenSession(time.Minute) }
	write := func(o *drivertest.NoteOwner) { o.Write(backend.NoteWrite{Note: note, Lifetime: time.Hour}) }
	for name, c := range map[string]struct {
		unit string
		call func(*drivertest.NoteOwner)
	}{
		"nodes for a session": {"count", open},
		"bytes for a session": {"byte", open},
		"nodes for a note":    {"count", write},
		"bytes for a note":    {"byte", write},
		"nodes for a lease":   {"count", func(o *drivertest.NoteOwner) { o.MustAcquire(o.Session, "new") }},
	} {
		t.Run(name, func(t *testing.T) {
			s := testStore(t)
			lasting, held, owner := s.OwnNote("lasting"), s.OwnNote("held"), s.OwnNote("a")
			write(lasting)
			s.MustRelease(lasting.Session, "lasting", lasting.Lease.Token)
			held.Write(backend.NoteWrite{Note: backend.Note{Version: 1}, Delete: true})
			s.writeMany(s.Ctx, "expired", 10, time.Millisecond)
			last := s.OwnNote("last")
			last.Write(backend.NoteWrite{Note: note, Lifetime: time.Millisecond})
			drivertest.Eventually(t, "the notes have expired", func() bool { return last.Read().Note.Text == "" })
			s.reachQuota(c.unit)
			c.call(owner)
			first := fmt.Sprintf("expired%0*d", backend.MaxName-len("expired"), 0)
			if e := must(s.ReadNotes(s.Ctx, []string{first}))[0]; e.Note.Version != 0 {
				t.Errorf("an expired note is left: %+v", e)
			}
			if lasting.Read().Note != note || held.Read().Note.Version != 1 {
				t.Errorf("the sweep has left %+v and %+v", lasting.Read(), held.Read())
			}
		})
	}
}

func TestFullNamespaceThatCannotBeFreedSaysWhy(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"raise the quota", "expired keys cannot be removed"} {
		s := testStore(t)
		s.OwnNote("a").Write(backend.NoteWrite{Note: backend.Note{Version: 1, Text: "done"}, Lifetime: time.Hour})
		if strings.Contains(want, "cannot") {
			must(s.rawClient().SetACL(s.tree.clock(), zk.WorldACL(zk.PermRead), -1))
		}
		s.reachQuota("count")
		if _, err := s.Open(s.Ctx, time.Minute, ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
