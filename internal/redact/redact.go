// Package redact hides passwords in errors.
package redact

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/simba-go/simba/internal/redact/hide"
)

// redacted replaces a secret.
const redacted = "xxxxx"

// redactedError hides secrets in the text of an error that may quote the URL of a store.
type redactedError struct {
	err     error
	secrets []string
}

// Error hides the secrets of rawURL in the text of err. errors.Is and errors.As still find the errors that err wraps.
// It also hides the further passwords.
func Error(err error, rawURL string, further ...string) error {
	if err == nil {
		return nil
	}
	return &redactedError{err, secretsOf(rawURL, further...)}
}

func (e *redactedError) Error() string {
	text := e.err.Error()
	for _, s := range e.secrets {
		text = strings.ReplaceAll(text, s, redacted)
	}
	return text
}

func (e *redactedError) Unwrap() error { return e.err }

// userInfo matches the user and the password of a URL: what is between the slashes and the last @ before the host.
var userInfo = regexp.MustCompile(`^[^:/?#]+:(?://)?([^/?#]*)@`)

// unescapedPassword matches a password even if it contains / ? or #, which end the host of a valid URL.
var unescapedPassword = regexp.MustCompile(`(?s)^[^:/?#]+://[^:/?#]*:(.*)@`)

// dsnPassword matches the password in USER:PASSWORD@tcp(HOST)/DATABASE, which may have any character.
var dsnPassword = regexp.MustCompile(`(?s)^[^:]*:(.+)@[\w.+-]*\(`)

// Text hides all URLs and all parameters that look like secrets. It is for callers that do not know
// the URL of the store.
func Text(text string) string { return hide.Text(text) }

// secretsOf returns the secrets of a URL in each spelling that a driver may use, the longest first. It also works for
// malformed URLs, since the mistake may be in the password.
func secretsOf(rawURL string, further ...string) []string {
	var found []string
	for _, password := range further {
		found = append(found, strings.ReplaceAll(url.QueryEscape(password), "+", "%20"))
	}
	if m := userInfo.FindStringSubmatch(rawURL); m != nil {
		user, password, ok := strings.Cut(m[1], ":")
		if scheme, _, _ := strings.Cut(strings.ToLower(rawURL), ":"); !ok && (scheme == "nats" || scheme == "tls") {
			password = user // NATS takes a token in the place of the user
		}
		found = append(found, password)
	}
	if m := unescapedPassword.FindStringSubmatch(rawURL); m != nil {
		found = append(found, m[1])
	}
	// In mysql://USER@tcp(HOST), the colon is that of the scheme.
	if m := dsnPassword.FindStringSubmatch(strings.TrimPrefix(rawURL, "mysql://")); m != nil {
		found = append(found, m[1])
	}
	found = append(found, secretParameters(rawURL)...)
	var secrets []string
	for _, s := range found {
		quoted := strconv.Quote(s)
		secrets = append(secrets, s, quoted[1:len(quoted)-1])
		for _, unescape := range []func(string) (string, error){url.PathUnescape, url.QueryUnescape} {
			if plain, err := unescape(s); err == nil {
				secrets = append(secrets, plain, url.QueryEscape(plain), url.UserPassword("", plain).String()[1:])
			}
		}
	}
	secrets = slices.DeleteFunc(secrets, func(s string) bool { return s == "" })
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	return slices.Compact(secrets)
}
