package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
)

// tree returns the paths of the nodes:
//
//	root                            its creation time is the base of all tokens
//	root/sessions                   the format; see formatRecord
//	root/sessions/SESSION           ephemeral; the session is alive while this node exists
//	root/leases/NAME                exists while a session owns the name or waits for it
//	root/leases/NAME/SESSION.NUMBER an entry of a session that owns the name or waits for it
//	root/notes/NAME                 the permanent note of the name
//	root/timed                      other notes; see note_tree.go
//
// The entry with the lowest number whose session is alive owns the name. The others are the queue. So a release, or the end of a session,
// gives the name to the next session without another write. Once a session has seen that no live session is before it, this stays true:
// the numbers of new entries are higher, and ended sessions stay ended. So a read from a server that is out of date does no harm.
//
// The path of an entry contains its session. If an owner releases a name that it has lost, there is no node to delete.
type tree struct{ root string }

func (t tree) sessions() string               { return t.root + "/sessions" }
func (t tree) session(id string) string       { return t.sessions() + "/" + id }
func (t tree) leases() string                 { return t.root + "/leases" }
func (t tree) lease(name string) string       { return t.leases() + "/" + name }
func (t tree) entry(name, node string) string { return t.lease(name) + "/" + node }
func (t tree) notes() string                  { return t.root + "/notes" }
func (t tree) note(name string) string        { return t.notes() + "/" + name }

// defaultNamespace is the root if the options do not name one.
const defaultNamespace = "/simba"

// maxNamespace keeps the largest request, which acquires a thousand names or none, below the servers' limit of a megabyte.
const maxNamespace = 128

func checkNamespace(namespace string) (root string, err error) {
	if namespace == "" || namespace == "/" {
		return defaultNamespace, nil
	}
	if len(namespace) > maxNamespace {
		return "", fmt.Errorf("%w: the namespace has %d bytes: want at most %d", ErrURL, len(namespace), maxNamespace)
	}
	rest, ok := strings.CutPrefix(namespace, "/")
	if !ok {
		return "", fmt.Errorf("%w: invalid namespace %q: want a path that begins with a slash, such as %q", ErrURL, namespace, defaultNamespace)
	}
	for i, element := range strings.Split(rest, "/") {
		var nameErr *backend.NameError
		if errors.As(backend.CheckName(element), &nameErr) {
			return "", fmt.Errorf("%w: invalid element in the namespace %q: %q: %s", ErrURL, namespace, element, nameErr.Why)
		}
		if i == 0 && element == "zookeeper" {
			return "", fmt.Errorf("%w: invalid namespace %q: /zookeeper is reserved for the servers", ErrURL, namespace)
		}
	}
	return namespace, nil
}

// prepare creates the nodes of the namespace if necessary, and checks the permission to read them.
func (s *Store) prepare(ctx context.Context) error {
	r, err := s.reader(ctx)
	if err != nil {
		return err
	}
	if err := s.checkFormat(ctx, r.client); err != nil {
		return err
	}
	if err := s.createNamespace(ctx, r.client); err != nil {
		return err
	}
	_, err = do(ctx, r.client, func(c *zk.Conn) (struct{}, error) {
		_, _, err := c.Get(s.tree.root)
		return struct{}{}, err
	})
	return err
}

// createNamespace creates those nodes of the namespace that do not exist: its root, the parents of the root, and the parents of
// sessions, leases and notes.
func (s *Store) createNamespace(ctx context.Context, cl *client) error {
	missing, err := s.missingNodes(ctx, cl)
	if err != nil {
		return err
	}
	for _, p := range missing {
		var data []byte
		switch p {
		case s.tree.root:
			data = []byte(undeclared)
		case s.tree.sessions():
			data = currentFormat.Encode()
		}
		_, err := do(ctx, cl, func(c *zk.Conn) (string, error) { return c.Create(p, data, zk.FlagPersistent, s.acl.Load().list) })
		if err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return fmt.Errorf("creating the node %s: %w", p, err)
		}
	}
	return nil
}

// missingNodes returns the nodes that createNamespace must create, parents before their children.
func (s *Store) missingNodes(ctx context.Context, cl *client) (missing []string, err error) {
	for _, p := range []string{s.tree.notes(), s.tree.leases(), s.tree.sessions()} {
		for ; p != "/" && !slices.Contains(missing, p); p = path.Dir(p) {
			found, err := exists(ctx, cl, p)
			if err != nil {
				return nil, err
			}
			if found != nil {
				break
			}
			missing = append(missing, p)
		}
	}
	slices.Sort(missing)
	return missing, nil
}
