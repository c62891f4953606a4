package deployment

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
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
	d.lack("SQLite has no server and no users", Server, Replicas, Switchover, OneAddress, Reader, Passwords, KillCalls, SlowLink)
	d.lack("the store opens the file itself", OwnClient)
	d.lack("max_page_count binds only one connection, and only root can mount a small file system", Limit)
	d.Spare, d.RestoresOffline = 2000, true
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
	backup := filepath.Join(dir, "backup")
	restore := func(context.Context, time.Duration) error {
		time.Sleep(time.Second) // tokens may be ahead of the clock
		return errors.Join(os.RemoveAll(d.URL+"-wal"), os.RemoveAll(d.URL+"-shm"), os.Rename(backup, d.URL))
	}
	d.Backup = func(ctx context.Context) (Restore, error) { return restore, db.exec(ctx, "VACUUM INTO '"+backup+"'") }
	d.DuringBackup = func(ctx context.Context, f func()) error { // the copy of a large file takes long
		return db.whileReading(ctx, "sqlite_schema", func() error {
			return beside(f, func() error { return errors.Join(failure(d.Backup(ctx)), copyPages(ctx, d.URL, backup+"2")) })
		})
	}
	d.Dump = func(ctx context.Context) (Restore, error) { return restore, copyAsText(ctx, d.URL, backup) }
	return err
}

// copyPages copies a database with the command .backup.
func copyPages(ctx context.Context, from, to string) error {
	program, err := debianProgram("sqlite3", "sqlite3")
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, program, "-bail", "-cmd", ".timeout 10000", from, ".backup '"+to+"'").CombinedOutput()
	if err != nil {
		return fmt.Errorf("sqlite3 .backup: %w: %s", err, out)
	}
	return nil
}

// copyAsText creates a database from the .dump of another one.
func copyAsText(ctx context.Context, from, to string) error {
	program, err := debianProgram("sqlite3", "sqlite3")
	if err != nil {
		return err
	}
	text, err := exec.CommandContext(ctx, program, "-cmd", ".timeout 10000", from, ".dump").Output()
	if err != nil {
		return fmt.Errorf("sqlite3 .dump: %w", err)
	}
	load := exec.CommandContext(ctx, program, "-bail", to)
	load.Stdin = bytes.NewReader(text)
	if out, err := load.CombinedOutput(); err != nil {
		return fmt.Errorf("loading a dump: %w: %s", err, out)
	}
	return nil
}
