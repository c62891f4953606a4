package setting

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// StoreURL trims the URL of a store, and the path of a SQLite file, in which it also expands ~.
//
// If a file with the literal path exists, it may have leases and job records, so StoreURL returns
// url unchanged, with a warning for the log.
func StoreURL(url string) (clean, warning string) {
	clean = Trim(url)
	path, ok := sqlitePath(clean)
	if !ok {
		return clean, ""
	}
	if meant := expandHome(Trim(path)); meant != path {
		clean, path = "sqlite:"+meant, meant
	}
	if literal, ok := sqlitePath(url); ok && literal != path {
		if info, err := os.Stat(literal); err == nil && !info.IsDir() {
			return url, fmt.Sprintf("simba: using the existing file %+q, although the URL probably means %+q; processes that use different files "+
				"do not exclude each other, so stop all of them and keep one file", literal, path)
		}
	}
	return clean, ""
}

// sqlitePath returns the path of sqlite:PATH or sqlite:///PATH. It also takes sqlite://~/PATH.
func sqlitePath(url string) (path string, ok bool) {
	scheme, path, ok := strings.Cut(url, ":")
	if strings.HasPrefix(path, "///") || strings.HasPrefix(path, "//~/") {
		path = path[len("//"):]
	}
	return path, ok && strings.EqualFold(scheme, "sqlite")
}

func expandHome(path string) string {
	if len(path) < 2 || path[0] != '~' || !os.IsPathSeparator(path[1]) {
		return path
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return path
	}
	return filepath.Clean(home) + path[1:]
}

// MissingRelativeFile returns the full path of the SQLite file that a result of [StoreURL] names, if
// its path is relative and the file does not exist.
func MissingRelativeFile(url string) (full string, ok bool) {
	path, ok := sqlitePath(url)
	if isInvalid := path == "" || path == ":memory:" || strings.Contains(path, "?"); !ok || isInvalid {
		return "", false // the store says what is wrong
	}
	if os.IsPathSeparator(path[0]) || filepath.IsAbs(path) {
		return "", false
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return "", false
	}
	full, err := filepath.Abs(path)
	return full, err == nil
}
