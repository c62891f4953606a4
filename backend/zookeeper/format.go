package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/dataformat"
)

// currentFormat is the version that this client records. It is the content of the node sessions,
// which earlier clients neither read nor overwrite. Format 1 had no queues: an entry was just SESSION.
var currentFormat = dataformat.Record{Format: 2, OldestClient: 2}

// formatRecord is the stored version of a namespace.
type formatRecord struct {
	data    []byte
	version int32 // of the node
}

func (s *Store) readFormat(ctx context.Context, cl *client) (formatRecord, error) {
	return do(ctx, cl, func(c *zk.Conn) (formatRecord, error) {
		data, stat, err := c.Get(s.tree.sessions())
		if errors.Is(err, zk.ErrNoNode) {
			return formatRecord{data: currentFormat.Encode()}, nil // createNamespace records it
		}
		if err != nil {
			return formatRecord{}, err
		}
		return formatRecord{data, stat.Version}, nil
	})
}

// checkFormat returns an error if this client must not use the namespace now.
func (s *Store) checkFormat(ctx context.Context, cl *client) error {
	record, err := s.readFormat(ctx, cl)
	if err != nil {
		return err
	}
	if _, err := currentFormat.Check(record.data); err != nil {
		return err
	}
	return s.refuseFormat1(ctx, cl)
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
		return backend.NewError(backend.ErrVersion, fmt.Sprintf("the process %.80q uses the format 1, and could take leases that are held: "+
			"stop all processes of that version of Simba, then run simba migrate", data.Label))
	})
}
