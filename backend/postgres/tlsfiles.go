package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	neturl "net/url"
	"os"
	"regexp"
	"strings"

	"github.com/simba-go/simba/backend/internal/pemfile"
)

// rootCertParameter matches the file of CAs in a URL or in the notation host=HOST.
var rootCertParameter = regexp.MustCompile(`[?&]sslrootcert=([^&]*)|(?:^|\s)sslrootcert=([^\s'\\]+)`)

// cleanCopy matches the file of parseWithCAs in a text that pgx has kept. The file no longer exists.
var cleanCopy = regexp.MustCompile(`sslrootcert=[^&\s]*simba-ca-\d+`)

// parseWithCAs calls a parser of pgx, which reads the file of CAs itself, whatever its size. If the
// file has a byte order mark, pgx gets a decoded copy.
func parseWithCAs[T any](text string, parse func(string) (*T, error)) (*T, error) {
	parts, isURL := splitURL(text)
	path, with := os.Getenv("PGSSLROOTCERT"), func(path string) string { return text + " sslrootcert=" + path }
	switch m := rootCertParameter.FindStringSubmatchIndex(text); {
	case m != nil && isURL && m[2] >= 0:
		path, _ = neturl.PathUnescape(text[m[2]:m[3]])
		with = func(path string) string { return text[:m[2]] + neturl.PathEscape(path) + text[m[3]:] }
	case m != nil && !isURL && m[4] >= 0:
		path = text[m[4]:m[5]]
	case strings.Contains(text, "sslrootcert"):
		return parse(text)
	case isURL:
		with = func(path string) string {
			return strings.TrimSuffix(parts.base+"?sslrootcert="+neturl.PathEscape(path)+"&"+parts.parameters, "&")
		}
	}
	clean, err := pemfile.Read(path)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable || path == "system" {
		return parse(text) // pgx decides whether it needs the file
	}
	if err != nil {
		return nil, fmt.Errorf("sslrootcert: %w", err)
	}
	if original, _ := os.ReadFile(path); bytes.Equal(original, clean) {
		return parse(text)
	}
	file, err := os.CreateTemp("", "simba-ca-")
	if err == nil {
		defer os.Remove(file.Name())
		_, err = file.Write(clean)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("sslrootcert: save %s as UTF-8 without a byte order mark; cannot make such a copy: %w", path, err)
	}
	return parse(with(file.Name()))
}
