// Package storeurl keeps the password in the URL of a store out of errors. It never searches an
// error for it: a mask in the place of a common word would tell the password, and a driver may quote
// only a part.
//
// A URL is plain if it fits the grammar of plain.go, which has a single reading. The driver gets such
// a URL without its password, so its errors can be shown. Any other URL reaches the driver as it is,
// and a failure to open it gets a fixed text.
package storeurl

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup/neterr"
	"github.com/simba-go/simba/internal/startup/passwordfile"
	"github.com/simba-go/simba/internal/startup/setting"
)

// ownKinds are the stores whose drivers take a password from [passwordfile.FromContext], or have none.
var ownKinds = []string{"etcd", "kubernetes", "memory", "mysql", "nats", "postgres", "redis", "s3", "sqlite", "zookeeper"}

// IsOwnKind reports whether a kind of store is part of Simba, and not a custom one.
func IsOwnKind(kind string) bool { return slices.Contains(ownKinds, kind) }

// URL is the URL of a store, with its reading.
type URL struct {
	kind, text string
	file       *passwordfile.File
	reading    reading
	isPlain    bool
}

// Read reads a result of [passwordfile.Resolve]. kind is the usual scheme of the store, and file may
// be nil. isParameter reports whether the store's driver knows a name; if it is nil, it knows none.
func Read(kind, text string, file *passwordfile.File, isParameter func(name string) bool) URL {
	u := URL{kind: kind, text: text, file: file}
	u.reading, u.isPlain = readPlain(kind, text, file != nil, isParameter)
	return u
}

// IsPlain reports whether each part of the URL except its password may be shown.
func (u URL) IsPlain() bool { return u.isPlain }

// ForDriver returns the arguments with which to open or migrate the store.
func (u URL) ForDriver(ctx context.Context) (context.Context, string) {
	if !u.isPlain || u.reading.password == "" || !IsOwnKind(u.kind) {
		return passwordfile.NewContext(ctx, u.file), u.text
	}
	file := u.file
	if file == nil {
		file = passwordfile.Fixed(u.reading.password)
	}
	return passwordfile.NewContext(ctx, file), u.reading.rest
}

// Error returns an error of opening or migrating the store, for any output. It wraps err, and is nil
// if err is nil.
func (u URL) Error(err error) error {
	if err == nil || u.mayShow(err) {
		return err
	}
	text := "simba: " + u.kind + ": " + reasonOf(err) + "; the details could show a password. To see them, "
	if u.hasSemicolon() {
		text += "remove the ; from the host and the path; parameters follow a ?, with & between them, and a password has %3B for ;"
	} else if advice := passwordfile.Alternative(u.kind); advice != "" {
		text += "remove it from the URL; this store has no password: " + advice
	} else {
		text += "move it to a file and name that with password_file=PATH, or write %40, %2F, %3F, %23 and %25 for @, /, ?, # and % in it"
	}
	return backend.NewError(err, text)
}

func (u URL) mayShow(err error) bool {
	if IsOwnKind(u.kind) {
		return u.isPlain
	}
	if u.hasSemicolon() {
		return false
	}
	// A custom store gets the whole URL, in a notation of its own.
	secrets := u.Secrets()
	isQuoted := func(secret string) bool { return strings.Contains(err.Error(), secret) }
	return len(secrets) == 0 || u.isPlain && !slices.ContainsFunc(secrets, isQuoted)
}

// hasSemicolon reports whether a ; stands after the login and before the parameters.
func (u URL) hasSemicolon() bool {
	address, _, _ := strings.Cut(u.text, "?")
	return strings.Contains(decoded(address[strings.LastIndex(address, "@")+1:]), ";")
}

func reasonOf(err error) string {
	switch {
	case errors.Is(err, backend.ErrURL):
		return "the URL is invalid"
	case errors.Is(err, backend.ErrPermission):
		return "the store has refused the login, or a permission is missing"
	case errors.Is(err, setting.ErrNoTables):
		return "the tables are missing; run simba migrate"
	case errors.Is(err, backend.ErrVersion):
		return "the stored data needs simba migrate, or a newer program"
	case neterr.IsUnreachable(err), errors.Is(err, context.DeadlineExceeded):
		return "the store is unreachable"
	}
	return "the store cannot be used"
}
