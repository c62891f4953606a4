package zookeeper

import (
	"bytes"
	"encoding/binary"
	"hash/adler32"
	"math"
	"os"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// At the end of its counter, a server gives all entries the same number, and so the same token.
func TestNoSessionWaitsNearTheEndOfTheCounter(t *testing.T) {
	t.Parallel()
	server, err := servers.ZooKeeper(longSessions, "digest.enabled=false", "preAllocSize=64")
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	s := openStore(t, []string{server.Addr}, Options{Namespace: newNamespace()})
	owner := s.OpenSession(10 * time.Minute)
	token := s.MustAcquire(owner, "name")
	s.setCounter(server, "name", math.MaxInt32-2)
	s.renewUntilAnswered(owner, 0, false)

	other := openStore(t, s.servers, Options{Namespace: s.tree.root})
	late := other.OpenSession(10 * time.Minute)
	for range 5 {
		if o := other.AcquireOrQueue(late, "name"); o.Won || o.Queued || o.Holder.Session != owner {
			t.Fatalf("the outcome is %+v, want a refusal without an entry", o)
		}
	}
	s.MustRelease(owner, "name", token)
	if next := other.MustAcquire(late, "name"); next <= token {
		t.Errorf("the token %d follows %d", next, token)
	}
	other.newQueued("name") // the counter has started again
}

// setCounter restarts the server with a different number for the next entry of a name. Without
// digests, that number is the last field in the log's record of a created child.
func (s *store) setCounter(server *servers.Server, name string, next uint32) {
	check := func(err error) {
		s.TB.Helper()
		if err != nil {
			s.TB.Fatal(err)
		}
	}
	s.awaitBackground()
	c := s.rawClient()
	child, err := c.Create(s.tree.entry(name, "marker"), nil, 0, zk.WorldACL(zk.PermAll))
	check(err)
	check(c.Delete(child, -1))
	c.Close()
	server.Kill()

	path := server.Path("data/version-2/log.1")
	log, err := os.ReadFile(path)
	check(err)
	// A record follows its checksum (8 bytes) and its length (4).
	const beforePath = 32 + 4 // the record's header, and the length of the path
	start := bytes.Index(log, []byte(child)) - beforePath
	record := log[start:][:binary.BigEndian.Uint32(log[start-4:])]
	binary.BigEndian.PutUint32(record[len(record)-4:], next)
	binary.BigEndian.PutUint64(log[start-12:], uint64(adler32.Checksum(record)))
	check(os.WriteFile(path, log, 0o600))
	check(server.Start(s.Ctx))
}
