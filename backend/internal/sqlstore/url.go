package sqlstore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
)

// CheckURLSize refuses a URL that is far longer than any in use. Access tokens, which some
// providers use as passwords, have a few thousand bytes.
func CheckURLSize(url string) error {
	const limit = 64 << 10
	if len(url) > limit {
		return fmt.Errorf("the URL has %d bytes; want at most %d", len(url), limit)
	}
	return nil
}

// InvalidURL returns an error that matches both err and [backend.ErrURL]. Its text is the
// beginning of that of err.
func InvalidURL(err error) error { return urlError{err} }

type urlError struct{ err error }

func (e urlError) Error() string   { return fmt.Sprintf("%.500s", e.err) }
func (e urlError) Unwrap() []error { return []error{e.err, backend.ErrURL} }

var separators = strings.NewReplacer("-", "", "_", "", " ", "")

// Fold returns one spelling for those that clients have for a parameter or a value: ssl-mode,
// ssl_mode and sslMode all become sslmode.
func Fold(word string) string { return separators.Replace(strings.ToLower(word)) }

// Parameters is a list of names of URL parameters.
type Parameters []string

// Has reports whether the list has a name, in any case. Unlike with [Fold], underscores count: JDBC's
// ApplicationName is not the server's application_name.
func (p Parameters) Has(name string) bool {
	return slices.ContainsFunc(p, func(listed string) bool { return strings.EqualFold(listed, name) })
}

// AboutTLS reports whether the name of a parameter suggests that it may demand encryption.
func AboutTLS(name string) bool {
	name = strings.ToLower(name)
	return strings.Contains(name, "ssl") || strings.Contains(name, "tls") ||
		strings.Contains(name, "certificate") || name == "encrypt"
}

// tlsName matches the forms that clients give to the names of their parameters about TLS.
var tlsName = regexp.MustCompile(`^(?:(?i:ssl|tls)[\w-]*|[A-Z]?[a-z]{3,}(?:[A-Z_-][a-z]+|SSL|TLS)*)$`)

// IsTLSName is a stricter [AboutTLS], which rejects a piece of a password that happens to contain ssl.
func IsTLSName(name string) bool { return AboutTLS(name) && tlsName.MatchString(name) }

var tlsInValue = regexp.MustCompile(`(?i)[?;&#][\w-]*(ssl|tls)[\w-]*=`)

// HidesTLS reports whether a parameter about TLS was appended with the wrong separator to a part of
// a URL, such as the database or the value of a different parameter.
func HidesTLS(part string) bool { return tlsInValue.MatchString(part) }

// ExplainTLS adds the remedy to the error about a server's certificate. caParameter is the URL
// parameter for the file of trusted CAs.
func ExplainTLS(err error, caParameter string) error {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); !ok {
		return err
	}
	return fmt.Errorf("%w; use the host name in the server's certificate, and name its CA with %s=FILE", err, caParameter)
}
