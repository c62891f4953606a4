package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"
)

// acl is the access control list of all nodes, and the credentials for it.
type acl struct {
	list []zk.ACL
	auth func() []byte // returns "user:password"; nil without a user. A function, so that the password is not printed with the store
}

// maxUser limits the size of requests, like maxNamespace: the request for each node contains the access control list.
const maxUser = 64

func newACL(user, password string) (acl, error) {
	switch {
	case user == "" && password == "":
		return acl{list: zk.WorldACL(zk.PermAll)}, nil
	case user == "" || password == "":
		return acl{}, fmt.Errorf("%w: a user needs a password, and a password needs a user", ErrURL)
	case len(user) > maxUser:
		return acl{}, fmt.Errorf("%w: the user has %d bytes: want at most %d", ErrURL, len(user), maxUser)
	case strings.Contains(user, ":"):
		return acl{}, fmt.Errorf("%w: invalid user %q: want no colon", ErrURL, user)
	}
	auth := func() []byte { return []byte(user + ":" + password) }
	return acl{list: zk.DigestACL(zk.PermAll, user, password), auth: auth}, nil
}

// logInAgain adds the current password of the file to a client that the servers have refused, if it
// has changed. The password is a part of each new node's list, so it must not change any earlier.
func (s *Store) logInAgain(cl *client) {
	refused := cl.login.Load()
	if s.passwordFile == nil || refused.auth == nil {
		return
	}
	user, _, _ := strings.Cut(string(refused.auth()), ":")
	current, err := newACL(user, s.passwordFile.Password())
	if err != nil || slices.Equal(current.list, refused.list) {
		return
	}
	s.acl.Store(&current)
	if cl.lib.AddAuth("digest", current.auth()) == nil { // otherwise after the next refusal
		cl.login.Store(&current)
	}
}

// nodeACL returns the access control list for sessions, leases and notes.
func (s *Store) nodeACL() []zk.ACL {
	if list := s.readers.Load(); list != nil {
		return slices.Concat(*list, s.acl.Load().list)
	}
	return s.acl.Load().list
}

// loadReaders finds the users to whom an operator has given read-only access to the leases.
// ZooKeeper does not pass access rights on to new nodes, so nodeACL does.
func (s *Store) loadReaders(ctx context.Context, cl *client) error {
	if s.acl.Load().auth == nil {
		return nil
	}
	list, err := do(ctx, cl, func(c *zk.Conn) ([]zk.ACL, error) {
		list, _, err := c.GetACL(s.tree.leases())
		return list, err
	})
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	list = slices.DeleteFunc(list, func(a zk.ACL) bool { return a.Perms != zk.PermRead })
	s.readers.Store(&list)
	return nil
}
