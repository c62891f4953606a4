// Package fencefile guards a file to which several processes of one machine write. It keeps the highest
// token in a second file next to it, and uses a file lock of the operating system.
//
// Use it on a local disk only. On a network file system the lock may not work between machines.
package fencefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/simba-go/simba/fence"
)

// ErrContent says that the token file does not contain a token. The guard does not change the file, and
// refuses all tokens until an operator has corrected it.
var ErrContent = errors.New("the file does not contain a token")

// Guard guards one file. Its only state is the path. It is safe for concurrent use, and need not be
// closed.
//
// For a file "f" the guard creates these files:
//
//   - "f.fence" has the highest token. Do not delete it while a process with an old token may exist.
//   - "f.fence.lock" is the lock. Do not delete it while a process writes.
//   - "f.fence.new" and "f.fence.data" are temporary. They are renamed to "f.fence" and "f".
//
// Only the user who created these files can read and write them, so all writers must run as the same
// user. They must also use the same path: the guard treats a link as another file, and WriteFile
// replaces the link.
//
// The kernel frees the lock after a crash. The first write with a new token needs two more syncs
// than a write without a guard, and later ones none.
type Guard struct{ path string }

// New returns the guard of the file with the path.
func New(path string) *Guard { return &Guard{path} }

func (g *Guard) tokenPath() string { return g.path + ".fence" }

// Highest returns the highest token that was accepted, 0 if there is none.
func (g *Guard) Highest() (uint64, error) {
	f, err := os.Open(g.tokenPath())
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, g.wrap(err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxTokenFileSize))
	if err != nil {
		return 0, g.wrap(err)
	}
	token, ok := parseToken(string(text))
	if !ok {
		return 0, g.wrap(fmt.Errorf("%s: %w, but %.40q: restore it, or write \"%s\", a token and a newline into it",
			g.tokenPath(), ErrContent, text, tokenPrefix))
	}
	return token, nil
}

// Check accepts a token and returns nil, or returns a [*fence.StaleError] if the guard has accepted a higher
// one. The lease may be lost between Check and the write that follows. If that matters, use [Guard.Do] or
// [Guard.WriteFile].
//
// ctx limits the wait for other writers.
func (g *Guard) Check(ctx context.Context, token uint64) error {
	return g.Do(ctx, token, func(context.Context) error { return nil })
}

// Do checks the token like [Guard.Check]. If the token is accepted, Do runs fn and returns its result.
// During the check and fn, all other calls for this file wait, in this process and in others. If the
// process is suspended within fn, they wait until it continues or exits. fn must not use a guard of the
// same file, because it would wait for itself.
//
// The token is written to the disk before fn runs, and is kept if fn fails. If it cannot be written,
// for example because the disk is full, fn does not run and the old token is kept.
func (g *Guard) Do(ctx context.Context, token uint64, fn func(ctx context.Context) error) error {
	if err := fence.Compare(g.path, token, 0, math.MaxUint64); err != nil {
		return err
	}
	lock := flock.New(g.tokenPath() + ".lock")
	if err := g.lock(ctx, lock); err != nil {
		return fmt.Errorf("fence: %q was not written with the token %d: %w", g.path, token, err)
	}
	defer lock.Close()
	if err := g.storeToken(token); err != nil {
		return err
	}
	return fn(ctx)
}

// WriteFile checks the token and replaces the file, in one step. Readers see either the old or the new
// content, also after a crash. If the write fails, the old content is kept. An error that matches
// [fence.ErrUnknown] means that the file has the new content, but may lose it in a crash of the
// machine.
func (g *Guard) WriteFile(ctx context.Context, token uint64, data []byte, perm fs.FileMode) error {
	return g.Do(ctx, token, func(context.Context) error {
		renamed, err := replace(g.path, g.tokenPath()+".data", data, perm)
		switch {
		case err == nil:
			return nil
		case renamed:
			return &fence.UnknownError{Name: g.path, Token: token, Cause: err}
		}
		return fmt.Errorf("fence: %q was not written with the token %d: %w", g.path, token, err)
	})
}

// lockRetryInterval is the time between two attempts to lock. The system call itself could not return
// when the context ends.
const lockRetryInterval = 5 * time.Millisecond

func (g *Guard) lock(ctx context.Context, lock *flock.Flock) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	locked, err := lock.TryLockContext(ctx, lockRetryInterval)
	if locked {
		return nil
	}
	lock.Close()
	if ctx.Err() != nil {
		return fmt.Errorf("another writer holds the lock: %w", context.Cause(ctx))
	}
	return err
}

// storeToken checks a token, and writes it if it is higher than the stored one. The caller holds the
// lock.
func (g *Guard) storeToken(token uint64) error {
	highest, err := g.Highest()
	if err != nil {
		return err
	}
	if err := fence.Compare(g.path, token, highest, math.MaxUint64); err != nil || token == highest {
		return err
	}
	if _, err := replace(g.tokenPath(), g.tokenPath()+".new", formatToken(token), 0o600); err != nil {
		return fmt.Errorf("fence: %q was not written, because the token %d could not be stored: %w", g.path, token, err)
	}
	return nil
}

func (g *Guard) wrap(err error) error { return fmt.Errorf("fence: %q: %w", g.path, err) }

const (
	tokenPrefix      = "fence 1 " // 1 is the version of the format
	maxTokenFileSize = 100        // in bytes, more than any token needs
)

func formatToken(token uint64) []byte {
	return []byte(tokenPrefix + strconv.FormatUint(token, 10) + "\n")
}

// parseToken parses the text of formatToken. It accepts no other format.
func parseToken(text string) (uint64, bool) {
	digits := strings.TrimSuffix(strings.TrimPrefix(text, tokenPrefix), "\n")
	token, err := strconv.ParseUint(digits, 10, 64)
	return token, err == nil && token > 0 && string(formatToken(token)) == text
}
