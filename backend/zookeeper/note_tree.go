package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"path"
	"strconv"
	"strings"

	"github.com/go-zookeeper/zk"
)

// A note with a lifetime, or a deleted one, is timed. Its nodes are spread over many parents, so
// that lists of children stay below the megabyte that ZooKeeper's own tools accept:
//
//	root/timed                          see withoutMoves
//	root/timed/clock                    see readTime
//	root/timed/notes/SHARD/NAME        the note
//	root/timed/ends/START.PART/END.NAME tells the sweep when to remove it; END is not before START
const (
	shards    = 64
	slotParts = 16
	// A slot covers up to this fraction of its notes' lifetime, and at least minSlot milliseconds.
	// So there are few slots, however long the lifetimes are.
	slotsPerLifetime = 128
	minSlot          = 1 << 16
)

func shardOf(name string) int { return int(crc32.ChecksumIEEE([]byte(name)) % shards) }

func (t tree) timed() string                { return t.root + "/timed" }
func (t tree) clock() string                { return t.timed() + "/clock" }
func (t tree) ends() string                 { return t.timed() + "/ends" }
func (t tree) shard(n int) string           { return t.timed() + "/notes/" + strconv.Itoa(n) }
func (t tree) timedNote(name string) string { return t.shard(shardOf(name)) + "/" + name }

// end returns the node that tells the sweep of a timed note.
func (t tree) end(name string, note noteData) string {
	slot := int64(1) << (bits.Len64(uint64(max(note.Lifetime/slotsPerLifetime, minSlot))) - 1)
	return fmt.Sprintf("%s/%d.%d/%d.%s", t.ends(), note.Ends/slot*slot, shardOf(name)%slotParts, note.Ends, name)
}

// parseEnd splits the name of a slot or an end. due says whether its time has come.
func parseEnd(node string, now int64) (rest string, due bool) {
	digits, rest, _ := strings.Cut(node, ".")
	at, err := strconv.ParseInt(digits, 10, 64)
	return rest, err == nil && at <= max(now, 0)
}

// ensureNode creates an empty node and its parents below the root, unless they exist.
func (s *Store) ensureNode(ctx context.Context, cl *client, node string) error {
	create := func(c *zk.Conn) (string, error) { return c.Create(node, nil, zk.FlagPersistent, s.nodeACL()) }
	_, err := do(ctx, cl, create)
	if parent := path.Dir(node); errors.Is(err, zk.ErrNoNode) && parent != s.tree.root {
		if err = s.ensureNode(ctx, cl, parent); err == nil {
			_, err = do(ctx, cl, create)
		}
	}
	if errors.Is(err, zk.ErrNodeExists) {
		return nil
	}
	return err
}
