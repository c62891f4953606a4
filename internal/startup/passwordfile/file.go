package passwordfile

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// maxRecent is the number of passwords that a File remembers. A token may change every few minutes.
const maxRecent = 8

// File is a file with a password that may change. It is safe for concurrent use.
type File struct {
	path string

	mu     sync.Mutex
	recent []string // the newest first; never empty
}

// Open reads a file for the first time.
func Open(path string) (*File, error) {
	password, err := read(path)
	if err != nil {
		return nil, err
	}
	if absolute, err := filepath.Abs(path); err == nil { // the program may change its directory
		path = absolute
	}
	return &File{path: path, recent: []string{password}}, nil
}

// Fixed returns a File for a password that is in no file, and never changes.
func Fixed(password string) *File { return &File{recent: []string{password}} }

// Path returns the path if the file can be read again. It is empty for a pipe, for a file that was
// removed, and if f is nil.
func (f *File) Path() string {
	if f == nil {
		return ""
	}
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	return f.path
}

// Password reads the file again. If that fails, as it may while the file is replaced, it returns
// the last password.
func (f *File) Password() string { return f.Recent()[0] }

// Recent returns the result of Password, and then some earlier ones. It returns none if f is nil.
func (f *File) Recent() []string {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if password, err := read(f.Path()); err == nil && password != f.recent[0] {
		f.recent = append([]string{password}, f.recent[:min(len(f.recent), maxRecent-1)]...)
	}
	return slices.Clone(f.recent)
}

type contextKey struct{}

// NewContext returns the context with which to open a store whose password is in f, which may be
// nil. Each login of Simba's stores must use f, because their URL may have only a stand-in.
func NewContext(ctx context.Context, f *File) context.Context {
	return context.WithValue(ctx, contextKey{}, f)
}

// FromContext returns the file of [NewContext], or nil.
func FromContext(ctx context.Context) *File {
	f, _ := ctx.Value(contextKey{}).(*File)
	return f
}
