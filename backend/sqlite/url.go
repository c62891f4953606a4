package sqlite

import (
	"context"
	"runtime"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// OpenURL does what [Open] does for the URL sqlite:PATH, or sqlite:///ABSOLUTE/PATH. The path is not
// unescaped. The error for an invalid URL matches [backend.ErrURL].
func OpenURL(ctx context.Context, url string, options ...Option) (*Store, error) {
	path, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	return Open(ctx, path, options...)
}

func parseURL(url string) (path string, err error) {
	invalid := func(text string) (string, error) { return "", backend.NewError(backend.ErrURL, "simba: "+text) }
	if err := sqlstore.CheckURLSize(url); err != nil {
		return invalid("sqlite: " + err.Error())
	}
	scheme, path, _ := strings.Cut(url, ":")
	path, slashes := strings.CutPrefix(path, "//")
	switch {
	case !strings.EqualFold(scheme, "sqlite"):
		return invalid("sqlite: the URL has a different scheme; write sqlite:PATH")
	case slashes && !strings.HasPrefix(path, "/"):
		return invalid("sqlite:// is followed by a host, but a file has none; write sqlite:PATH")
	case path == "":
		return invalid("sqlite: the path is missing; write sqlite:PATH, such as sqlite:/var/lib/simba/leases.db")
	case strings.Contains(path, "?"):
		return invalid("sqlite: the path contains a question mark; sqlite: takes no parameters")
	case path == ":memory:" || path == "/:memory:":
		return invalid("the store sqlite::memory: exists in this process only; write sqlite:PATH")
	}
	return localPath(runtime.GOOS, path), nil
}

// localPath removes the slash that a URL has before a drive of Windows, as in sqlite:///C:/leases.db.
func localPath(goos, path string) string {
	if goos == "windows" && len(path) > 2 && path[0] == '/' && path[2] == ':' {
		return path[1:]
	}
	return path
}
