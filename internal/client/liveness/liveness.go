// Package liveness proves that a process of this machine has ended, so that its session can be closed
// before it expires (ADR 57).
//
// Each client keeps a locked file with the id of its session in a shared directory. The kernel removes
// the lock when the last thread of the process has ended. The file also describes itself: the boot of
// the kernel, the file system and the inode. The system does not give these to a second file while the
// first is open, so an unlocked file that fits its description has no living owner. A copy does not fit.
//
// Only local file systems and files of the same user count. Clients poll, because a blocking flock
// cannot be cancelled.
package liveness

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	suffix = ".simba-session"
	// maxRecord limits how much of a file is read.
	maxRecord = 4096
	// keepUnreadable is how long a file without a valid record stays. Its owner may be about to lock it.
	keepUnreadable = time.Hour
)

// record is the content of a file.
type record struct {
	Session string        `json:"session"`
	Lease   time.Duration `json:"lease"`
	File    string        `json:"file"` // see identify
}

// A File is the locked file of one client. It is not safe for concurrent use.
type File struct {
	dir     string
	file    *os.File
	record  record
	touched time.Time
}

// Create creates the directory if necessary, and a locked file in it. The error matches
// [errors.ErrUnsupported] if a lock proves nothing on this system or file system.
func Create(dir string, lease time.Duration) (*File, error) {
	dir, err := filepath.Abs(dir) // the program may change its working directory
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	// The descriptor is closed on exec, so programs that this one starts do not keep the lock.
	file, err := os.OpenFile(filepath.Join(dir, rand.Text()+suffix), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	f := &File{dir: dir, file: file, record: record{Lease: lease}}
	if f.record.File, err = identify(file); err == nil {
		err = lockExclusive(file)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Announce records the current session. The owner calls it several times per lease, because the time
// of the last change tells other clients when the file is no longer needed.
//
// The error matches [errors.ErrUnsupported] unless the id looks like a result of [rand.Text]: a client of
// a different store may close it, where a counter could name a session that is alive.
func (f *File) Announce(session string) error {
	if session == f.record.Session && time.Since(f.touched) < f.record.Lease/2 {
		return nil
	}
	if !isRandom(session) {
		return fmt.Errorf("the store's session id %q is not from crypto/rand.Text: %w", session, errors.ErrUnsupported)
	}
	f.record.Session, f.touched = session, time.Now()
	text, err := json.Marshal(f.record)
	if err == nil {
		_, err = f.file.WriteAt(text, 0) // readers ignore the rest of a longer record
	}
	return err
}

func isRandom(id string) bool {
	return len(id) >= 26 && strings.Trim(id, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
}

// Close removes the file. Other clients do not take that for the end of the process.
func (f *File) Close() {
	// A client that has opened the file already must find no record when it gets the lock.
	_ = f.file.Truncate(0) // if it fails, that client closes a session that has ended
	_ = f.file.Close()
	_ = os.Remove(f.file.Name()) // if it fails, a different client removes the file later
}

// Scan returns the sessions of processes that have certainly ended, and the number of files that it
// has examined. It reports a session until it must have expired, and then removes its file. It cannot
// do so sooner, because the caller may be the client of a different store.
func (f *File) Scan() (dead []string, files int) {
	entries, _ := os.ReadDir(f.dir) // what cannot be read proves nothing
	for _, e := range entries {
		path := filepath.Join(f.dir, e.Name())
		if !e.Type().IsRegular() || !strings.HasSuffix(path, suffix) || path == f.file.Name() {
			continue
		}
		files++
		if session := examine(path); session != "" {
			dead = append(dead, session)
		}
	}
	return dead, files
}

// examine returns the session in a file if its owner has ended, and otherwise "".
func examine(path string) (session string) {
	file, err := openOwn(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return ""
	}
	// An owner locks its file before it writes, so an empty one is left to it.
	age := time.Since(info.ModTime())
	if info.Size() == 0 && age < keepUnreadable || !tryLockShared(file) {
		return ""
	}
	var r record
	keep := keepUnreadable
	if json.NewDecoder(io.LimitReader(file, maxRecord)).Decode(&r) == nil {
		keep = 2 * r.Lease
	}
	if age > keep {
		_ = os.Remove(path) // a different client may have been faster
	}
	if id, err := identify(file); err != nil || id != r.File || !isRandom(r.Session) {
		return ""
	}
	return r.Session
}
