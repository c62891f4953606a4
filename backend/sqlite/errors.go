package sqlite

import (
	"errors"
	"fmt"

	"modernc.org/sqlite"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup"
)

// Errors of a store. The returned errors match one of these with [errors.Is], and also contain the path of the
// file and the error of SQLite or the operating system.
var (
	// ErrClosed is returned by calls after or during [Store.Close].
	ErrClosed = backend.NewError(backend.ErrClosed, "the store is closed")
	// ErrNoFile says that there is no file, and that [MustExist] was given.
	ErrNoFile = errors.New("there is no lease file yet; the first process that asks for a lease creates it")
	// ErrNetwork says that the file is on a file system that other machines may use too. Their clocks differ, and
	// file locks may not work between them.
	ErrNetwork = errors.New("the file must be on a disk of this machine")
	// ErrNotDatabase says that the file is not an SQLite database.
	ErrNotDatabase = errors.New("the file is not an SQLite database; choose another path, or move it away")
	// ErrForeign says that the file is the database of another application.
	ErrForeign = errors.New("the database belongs to another application; choose another path")
	// ErrVersion says that another version of this package wrote the file.
	ErrVersion = backend.NewError(backend.ErrVersion, "the file was made by another version of Simba")
	// ErrReplaced says that the path no longer names the file that the store has open. Other processes do not see
	// changes in the old file, so its sessions cannot be renewed. A new session uses the file that is at the path
	// now.
	ErrReplaced = errors.New("the file was deleted, moved or replaced while it was in use")
	// ErrCorrupt says that the file is damaged.
	ErrCorrupt = errors.New("the database is damaged; stop everything that uses it, and repair it or move it away")
	// ErrReadOnly says that this process may not write to the file or to its folder.
	ErrReadOnly = backend.NewError(backend.ErrPermission, "the file and its folder must be writable")
	// ErrFull says that the disk is full or the user's quota is used up.
	ErrFull = backend.NewError(startup.ErrDiskFull, "there is no space left for the database")
)

// Primary result codes of SQLite: https://sqlite.org/rescode.html.
const (
	codeError       = 1
	codeBusy        = 5
	codeReadOnly    = 8
	codeIO          = 10
	codeCorrupt     = 11
	codeFull        = 13
	codeCantOpen    = 14
	codeNotDatabase = 26
)

// Extended result codes.
const (
	codeShortRead = codeIO | 2<<8
	codeShmSize   = codeIO | 19<<8 // -shm cannot grow
	codeShmFault  = codeIO | 34<<8 // the mapped -shm cannot be read
)

// code returns the primary result code of SQLite in err, or 0 if there is none.
func code(err error) int { return extended(err) & 0xff }

// extended returns the extended result code of SQLite in err, or 0 if there is none.
func extended(err error) int {
	var e *sqlite.Error
	if errors.As(err, &e) {
		return e.Code()
	}
	return 0
}

func busy(err error) bool { return code(err) == codeBusy }

// explain adds to an error of SQLite what the user can do about it.
func explain(err error) error {
	switch code(err) {
	case codeReadOnly:
		return withCause(ErrReadOnly, err)
	case codeCorrupt:
		return withCause(ErrCorrupt, err)
	case codeFull:
		return withCause(ErrFull, err)
	case codeNotDatabase:
		return withCause(ErrNotDatabase, err)
	case codeIO:
		if extended(err) == codeShmSize {
			return withCause(ErrFull, err)
		}
		if extended(err) == codeShmFault {
			return fmt.Errorf("the -shm file cannot be read; it was truncated, or the disk has failed: %w", err)
		}
		if extended(err) == codeShortRead {
			return fmt.Errorf("the file is shorter than SQLite expects; if the database was deleted or replaced, stop everything that uses it, and remove its -wal and -shm: %w", err)
		}
	case codeCantOpen:
		return fmt.Errorf("SQLite cannot open the file or create -wal and -shm beside it; the folder must be writable, and this process must have free file descriptors: %w", err)
	}
	return err
}

func withCause(err, cause error) error { return fmt.Errorf("%w (%w)", err, cause) }

// wrapErr adds the path of the file to err.
func (s *Store) wrapErr(err error) error {
	if err == nil || isExpired(err) {
		return err
	}
	return fmt.Errorf("simba: sqlite: %s: %w", s.path, explain(err))
}
