package postgres

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	neturl "net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/backend/internal/pemfile"
)

// parseWithFiles calls a parser of pgx, which reads the files for TLS itself, whatever their size,
// and skips the certificates that it cannot decode. If it would skip one, it gets a plain copy.
func parseWithFiles[T *pgx.ConnConfig | *pgxpool.Config](text string, parse func(string) (T, error)) (T, error) {
	files := tlsFiles{text: text}
	defer files.removeCopies()
	cert, key := files.path(certFile), files.path(keyFile)
	if err := errors.Join(files.prepareCAs(), files.prepareChain(cert, key)); err != nil {
		if config, parseErr := parse(text); parseErr == nil && !usesTLS(config) {
			return config, nil
		}
		return nil, err
	}
	config, err := parse(files.text)
	if err != nil && cert != "" && key != "" && aboutKeyPair.MatchString(withoutURL(err).Error()) {
		err = fmt.Errorf("%s and %s: %w; the file of the key must have only the key, in UTF-8 without indentation "+
			"or a byte order mark", cert, key, err)
	}
	return config, err
}

// aboutKeyPair matches the errors of pgx for an unusable client certificate, which name no file.
var aboutKeyPair = regexp.MustCompile(`decode sslkey|unable to load cert`)

func usesTLS(config any) bool {
	c, ok := config.(*pgx.ConnConfig)
	if !ok {
		c = config.(*pgxpool.Config).ConnConfig
	}
	return c.TLSConfig != nil || slices.ContainsFunc(c.Fallbacks, func(f *pgconn.FallbackConfig) bool { return f.TLSConfig != nil })
}

// fileParameter is a parameter that names a PEM file.
type fileParameter struct {
	name    string
	pattern *regexp.Regexp // has the value in a URL, or in the notation host=HOST
}

var caFile, certFile, keyFile = newFileParameter("sslrootcert"), newFileParameter("sslcert"), newFileParameter("sslkey")

func newFileParameter(name string) fileParameter {
	return fileParameter{name, regexp.MustCompile(`[?&]` + name + `=([^&]*)|(?:^|\s)` + name + `=([^\s'\\]+)`)}
}

// tlsFiles is a connection string in which copies replace some files.
type tlsFiles struct {
	text   string
	copies []string
}

// path returns the file that pgx will read for a parameter, or "" if that is unknown.
func (f *tlsFiles) path(p fileParameter) string {
	_, isURL := splitURL(f.text)
	switch m := p.pattern.FindStringSubmatch(f.text); {
	case m != nil && isURL:
		path, _ := neturl.PathUnescape(m[1])
		return path
	case m != nil:
		return m[2]
	case strings.Contains(strings.ReplaceAll(f.text, "sslcertmode", ""), p.name):
		return ""
	}
	return os.Getenv("PG" + strings.ToUpper(p.name))
}

func (f *tlsFiles) setPath(p fileParameter, path string) {
	parts, isURL := splitURL(f.text)
	switch m := p.pattern.FindStringSubmatchIndex(f.text); {
	case !isURL:
		f.text += " " + p.name + "=" + path
	case m != nil && m[2] >= 0:
		f.text = f.text[:m[2]] + neturl.PathEscape(path) + f.text[m[3]:]
	default:
		f.text = strings.TrimSuffix(parts.base+"?"+p.name+"="+neturl.PathEscape(path)+"&"+parts.parameters, "&")
	}
}

func (f *tlsFiles) prepareCAs() error {
	path := f.path(caFile)
	if path == "system" {
		return nil
	}
	var certificates []byte
	file, err := pemfile.Read(path)
	if err == nil {
		certificates, err = file.Certificates()
	}
	return f.use(caFile, path, certificates, err)
}

// prepareChain checks the client's files. The key is never copied, because a crash would leave it
// in the temporary folder.
func (f *tlsFiles) prepareChain(cert, key string) error {
	isRegular := func(path string) bool { // a pipe would be empty for pgx
		info, err := os.Stat(path)
		return err == nil && info.Mode().IsRegular()
	}
	if !isRegular(cert) || !isRegular(key) || strings.Contains(f.text, "sslcertmode=disable") {
		return nil
	}
	chain, _, err := pemfile.ChainAndKey(cert, key)
	return f.use(certFile, cert, chain, err)
}

// use makes pgx find the certificates that were read from path, with the result err.
func (f *tlsFiles) use(p fileParameter, path string, certificates []byte, err error) error {
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil // pgx decides whether it needs the file
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	if original, _ := os.ReadFile(path); countCertificates(original) >= countCertificates(certificates) {
		return nil
	}
	file, err := os.CreateTemp("", "simba-pem-")
	if err == nil {
		f.copies = append(f.copies, file.Name())
		_, err = file.Write(certificates)
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		return fmt.Errorf("%s: save %s as UTF-8 without a byte order mark or indentation; cannot make such a copy: %w", p.name, path, err)
	}
	f.setPath(p, file.Name())
	return nil
}

// countCertificates returns how many certificates pgx finds in a text.
func countCertificates(text []byte) (n int) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			n++
		}
	}
	return n
}

func (f *tlsFiles) removeCopies() {
	for _, path := range f.copies {
		os.Remove(path)
	}
}

var copyOfCAs, copyOfChain = regexp.MustCompile(`sslrootcert=[^&\s]*simba-pem-\d+`), regexp.MustCompile(`sslcert=[^&\s]*simba-pem-\d+`)

// withoutCopies lets pgx parse a text again that it has kept. The copies in it no longer exist.
func withoutCopies(text string) string {
	return copyOfChain.ReplaceAllString(copyOfCAs.ReplaceAllString(text, "sslrootcert=system"), "sslcertmode=disable")
}
