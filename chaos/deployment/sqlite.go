package deployment

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/simba-go/simba/backend/sqlite"
)

func startSQLite(ctx context.Context, d *Deployment, _ int) error {
	dir, err := os.MkdirTemp("", "simba-sqlite-")
	if err != nil {
		return err
	}
	d.onStop(func() error { return os.RemoveAll(dir) })
	d.lack("SQLite has no server and no users", Server, Replicas, Switchover, OneAddress, Reader, Passwords, KillCalls)
	d.lack("the store opens the file itself", OwnClient)
	d.Spare = 2000
	d.open = func(ctx context.Context, path string) (Store, error) { return sqlite.Open(ctx, path) }
	d.create = func(ctx context.Context, name string) (string, error) {
		path := filepath.Join(dir, name+".db")
		_, err := migrated(ctx, sqlite.MigrateURL, "sqlite:"+path)
		return path, err
	}
	if d.URL, err = d.create(ctx, namespace); err != nil {
		return err
	}
	db, err := d.connect("sqlite", d.URL+"?_pragma=busy_timeout(10000)")
	d.Records = func(ctx context.Context) (int, error) {
		return db.countRows(ctx, "SELECT name FROM sqlite_schema WHERE type = 'table'")
	}
	d.Backup = func(ctx context.Context) (Restore, error) {
		backup := filepath.Join(dir, "backup")
		return func(context.Context, time.Duration) error {
			time.Sleep(time.Second) // tokens may be ahead of the clock
			return errors.Join(os.RemoveAll(d.URL+"-wal"), os.RemoveAll(d.URL+"-shm"), os.Rename(backup, d.URL))
		}, db.exec(ctx, "VACUUM INTO '"+backup+"'")
	}
	return err
}
