package sqlite

import (
	"context"
	"errors"
	"io/fs"
	"os"
)

// readOnce runs f over a new connection that needs no permission to write.
func (s *Store) readOnce(ctx context.Context, f func(c *conn) error) (err error) {
	mode := "ro"
	if _, err := os.Stat(s.path + "-wal"); errors.Is(err, fs.ErrNotExist) {
		// No process has the database open. SQLite would fail to create -wal and -shm, or create them
		// for this user, and the users who write could then not open the database.
		mode = "ro&immutable=1"
	}
	c, err := dial(s.path, mode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	return s.retry(ctx, func() error { return f(c) })
}
