package setting

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// FailsWithoutPassword reports whether the parameters after the last @ of a URL suffice to make
// parse return err. Then err quotes no part of a password, even of one that is not escaped.
func FailsWithoutPassword(url string, err error, parse func(url string) error) bool {
	scheme, rest, ok := strings.Cut(url, "://")
	if !ok || strings.ContainsAny(scheme, ":@") || strings.Contains(rest, "password=") {
		return false
	}
	rest = rest[strings.LastIndex(rest, "@")+1:]
	start := strings.IndexAny(rest, "?&")
	if start < 0 {
		return false
	}
	again := parse(scheme + "://host?" + rest[start+1:])
	return again != nil && again.Error() == err.Error()
}

// WithFileError adds the reason to advice if hidden is the error of a file. It omits the path,
// which may be a part of a password.
func WithFileError(advice, hidden error) error {
	if e, ok := errors.AsType[*fs.PathError](hidden); ok {
		return fmt.Errorf("%w; cannot read a file for this URL: %w", advice, e.Err)
	}
	return advice
}
