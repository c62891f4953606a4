package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// storage holds the data of a store. Its methods may be called only while the store is down.
type storage interface {
	// Save copies the data. restore replaces them by the copy.
	Save() (restore func() error, err error)
	// Wipe deletes all data.
	Wipe(context.Context) error
}

// recovery is what the manual of a store asks of an operator after a loss of data. The zero value asks for nothing.
type recovery struct {
	wait   bool                        // the server stays down for one lease duration
	repair func(context.Context) error // runs before the processes reach the server again; may be nil
	stop   bool                        // all processes end before the repair, which may change the URL
}

// restoreOlderData makes a backup, lets the processes continue, and restores the backup.
func restoreOlderData(ctx context.Context, r *runner) error {
	var restore func() error
	err := r.whileDown(ctx, recovery{}, func() error {
		return r.records.during(backupEvent, func() (err error) {
			restore, err = r.store.data.Save()
			return err
		})
	})
	if err == nil {
		err = r.awaitProgress(ctx, "a backup") // so that the backup lacks terms of each name
	}
	if err != nil {
		return err
	}
	return r.records.during(restoreEvent, func() error { return r.whileDown(ctx, r.store.restored, restore) })
}

// loseAllData replaces the store by an empty one at the same address.
func loseAllData(ctx context.Context, r *runner) error {
	return r.records.during(lossEvent, func() error {
		return r.whileDown(ctx, r.store.wiped, func() error { return r.store.data.Wipe(ctx) })
	})
}

// whileDown kills the server, calls change, and starts the server again. For a store without a server, it does so with all processes.
func (r *runner) whileDown(ctx context.Context, then recovery, change func() error) error {
	if r.store.server == nil {
		if err := errors.Join(r.endAll((*process).kill), change()); err != nil {
			return err
		}
		time.Sleep(time.Second) // as the manual of SQLite asks: tokens may be ahead of the clock
		return r.startAll()
	}
	if then.stop {
		if err := r.endAll((*process).stop); err != nil {
			return err
		}
	}
	r.store.server.Kill()
	if err := change(); err != nil {
		return err
	}
	if then.wait {
		time.Sleep(r.lease)
	}
	if then.repair == nil {
		return r.store.server.Start(ctx)
	}
	for _, p := range r.processes {
		p.proxy.Stall()
		defer p.proxy.Pass()
	}
	if err := r.store.server.Start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	if err := then.repair(ctx); err != nil || !then.stop {
		return err
	}
	return r.startAll()
}

// sqliteFolder is a temporary folder for the files of a SQLite store, and for their backup.
type sqliteFolder string

func (f sqliteFolder) data() string { return filepath.Join(string(f), "data") }

// Save implements storage.
func (f sqliteFolder) Save() (restore func() error, err error) {
	saved := filepath.Join(string(f), "saved")
	restore = func() error { return errors.Join(os.RemoveAll(f.data()), os.Rename(saved, f.data())) }
	return restore, os.CopyFS(saved, os.DirFS(f.data()))
}

// Wipe implements storage.
func (f sqliteFolder) Wipe(context.Context) error {
	return errors.Join(os.RemoveAll(f.data()), os.Mkdir(f.data(), 0o700))
}

// deleteEtcdKey does what etcdctl del does.
func deleteEtcdKey(ctx context.Context, addr, key string) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	defer client.Close()
	_, err = client.Delete(ctx, key)
	return err
}
