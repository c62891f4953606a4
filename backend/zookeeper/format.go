package zookeeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-zookeeper/zk"
)

// formatRecord is the version of a namespace. It is the content of the node sessions, which clients
// of revision 0 neither read nor overwrite.
type formatRecord struct {
	Format   int `json:"format"`   // a client must know exactly this one
	Revision int `json:"revision"` // raised by each addition
	Oldest   int `json:"oldest"`   // the lowest revision of a client that may use the namespace

	version int32 // of the node
}

// currentFormat is what this client records. Format 1 had no queues: an entry was just SESSION.
var currentFormat = formatRecord{Format: 2, Revision: 1}

func (f formatRecord) encode() []byte {
	data, _ := json.Marshal(f) // it has only numbers
	return data
}

// parseFormat returns an error unless this client may use a namespace with this record.
func parseFormat(data []byte) (formatRecord, error) {
	if len(data) == 0 {
		return formatRecord{Format: currentFormat.Format}, nil
	}
	var f formatRecord
	switch err := json.Unmarshal(data, &f); {
	case err != nil:
		return f, fmt.Errorf("%w: the node sessions has the invalid format record %.60q", ErrVersion, data)
	case f.Format != currentFormat.Format:
		return f, fmt.Errorf("%w: the namespace has the format %d; want %d: upgrade this program", ErrVersion, f.Format, currentFormat.Format)
	case f.Oldest > currentFormat.Revision:
		return f, fmt.Errorf("%w: the namespace needs a client of revision %d, and this is %d: upgrade this program", ErrVersion, f.Oldest, currentFormat.Revision)
	}
	return f, nil
}

// checkFormat returns the version of the namespace, or an error if this client must not use it now.
func (s *Store) checkFormat(ctx context.Context, cl *client) (formatRecord, error) {
	record, err := do(ctx, cl, func(c *zk.Conn) (formatRecord, error) {
		data, stat, err := c.Get(s.tree.sessions())
		if err != nil {
			return formatRecord{}, err
		}
		record, err := parseFormat(data)
		record.version = stat.Version
		return record, err
	})
	if errors.Is(err, zk.ErrNoNode) {
		return currentFormat, nil // createNamespace records it
	}
	if err != nil {
		return record, err
	}
	return record, s.refuseFormat1(ctx, cl)
}

// aliasOf returns the name of a session's second node. A process of format 1 takes the whole name of
// an entry for a session, and deletes the entry if that session has no node. The alias protects the
// leases that the session has acquired without waiting; the names of other entries are not known in
// advance. It also shows, without a read, that the session is not one of format 1.
func aliasOf(session string) string { return firstEntry(session) }

// refuseFormat1 returns an error if a process of format 1 has a session.
func (s *Store) refuseFormat1(ctx context.Context, cl *client) error {
	alive, err := s.aliveSessions(ctx, cl)
	if err != nil {
		return err
	}
	var ids []string
	for id := range alive {
		if !strings.Contains(id, ".") && !alive[aliasOf(id)] {
			ids = append(ids, id)
		}
	}
	return parallel(len(ids), func(i int) error {
		// Only format 2 writes the node in the transaction that creates it, and never again.
		stat, err := exists(ctx, cl, s.tree.session(ids[i]))
		if stat == nil || stat.Version == 1 && stat.Mzxid == stat.Czxid {
			return err
		}
		data, err := s.readSession(ctx, cl, ids[i], false)
		if data == nil {
			return err
		}
		return fmt.Errorf("%w: the process %.80q uses the format 1, and could take leases that are held: "+
			"stop all processes of that version of Simba, then run simba migrate", ErrVersion, data.Label)
	})
}
