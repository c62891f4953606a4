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
// and skips the certificates that it cannot decode. If it would skip a CA, it gets a plain copy.
func parseWithFiles[T *pgx.ConnConfig | *pgxpool.Config](text string, parse func(string) (T, error)) (T, error) {
	files := tlsFiles{text: text}
	defer files.removeCopy()
	cert, key := files.path(certFile), files.path(keyFile)
	if err := errors.Join(files.prepareCAs(), files.checkPair(cert, key)); err != nil {
		if config, parseErr := parse(text); parseErr == nil && !usesTLS(config) {
			return config, nil
		}
		return nil, err
	}
	config, err := parse(files.text)
	if err != nil && cert != "" && key != "" && aboutKeyPair.MatchString(withoutURL(err).Error()) {
		err = fmt.Errorf("%s and %s: %w; want a certificate and its key, saved %s", cert, key, err, asPlainPEM)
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

// tlsFiles is a connection string in which a copy may replace the file of CAs.
type tlsFiles struct {
	text string
	copy string // its path, or ""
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
	if isUnreadable(err) {
		return nil // pgx decides whether it needs the file
	}
	if err != nil {
		return fmt.Errorf("sslrootcert: %w", err)
	}
	if pgxFindsAll(path, certificates) {
		return nil
	}
	plain, err := os.CreateTemp("", "simba-ca-")
	if err == nil {
		f.copy = plain.Name()
		_, err = plain.Write(certificates)
		err = errors.Join(err, plain.Close())
	}
	if err != nil {
		return fmt.Errorf("sslrootcert: save %s %s; cannot make such a copy: %w", path, asPlainPEM, err)
	}
	f.setPath(caFile, f.copy)
	return nil
}

const asPlainPEM = "as UTF-8 without a byte order mark or indentation, with a line end after each block"

// checkPair checks the client's files. A copy cannot replace them, because pgx reads them again
// during each handshake.
func (f *tlsFiles) checkPair(cert, key string) error {
	isRegular := func(path string) bool { // a pipe would be empty for pgx
		info, err := os.Stat(path)
		return err == nil && info.Mode().IsRegular()
	}
	if !isRegular(cert) || !isRegular(key) || strings.Contains(f.text, "sslcertmode=disable") {
		return nil
	}
	switch chain, _, err := pemfile.ChainAndKey(cert, key); {
	case isUnreadable(err):
	case err != nil:
		return fmt.Errorf("sslcert and sslkey: %w", err)
	case !pgxFindsAll(cert, chain):
		return fmt.Errorf("sslcert: the driver would skip a certificate of %s; save it %s", cert, asPlainPEM)
	}
	return nil
}

func isUnreadable(err error) bool {
	_, ok := errors.AsType[*fs.PathError](err)
	return ok
}

// pgxFindsAll reports whether pgx finds as many certificates in a file as Simba has found.
func pgxFindsAll(path string, certificates []byte) bool {
	original, _ := os.ReadFile(path)
	return countCertificates(original) >= countCertificates(certificates)
}

func countCertificates(text []byte) (n int) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			n++
		}
	}
	return n
}

func (f *tlsFiles) removeCopy() {
	if f.copy != "" {
		os.Remove(f.copy)
	}
}

// cleanCopy matches the copy of the CAs in a text that pgx has kept. The file no longer exists.
var cleanCopy = regexp.MustCompile(`sslrootcert=[^&\s]*simba-ca-\d+`)
