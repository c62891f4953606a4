package storeurl

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

var (
	scheme = regexp.MustCompile(`^[\w+.-]+://`)
	// logins match what may be the password of a login after the scheme: up to the last @, or up to the
	// last one before the path.
	logins = []*regexp.Regexp{regexp.MustCompile(`(?s)^[^:/]*:(.*)@`), regexp.MustCompile(`^[^:/?#]*:([^/?#]*)@`)}
	token  = regexp.MustCompile(`(?i)^(?:nats|tls)://([^:/?#]*)@`)
	// secretParameter matches a parameter whose name suggests a secret, and its value.
	secretParameter = regexp.MustCompile(`[\w-]*` + secretName.String() + `([^&\s]*)`)
)

// Secrets returns the parts of the URL that may be a secret, in each spelling and the longest first.
// They are to be kept from the output and the environment of a job. Errors do not need them.
func (u URL) Secrets() []string {
	found := append(u.file.Recent(), u.reading.password)
	for _, login := range logins {
		if m := login.FindStringSubmatch(scheme.ReplaceAllString(u.text, "")); m != nil {
			found = append(found, m[1])
		}
	}
	if m := token.FindStringSubmatch(u.text); m != nil {
		found = append(found, m[1])
	}
	for _, m := range secretParameter.FindAllStringSubmatch(u.text, -1) {
		if !isHarmless(decoded(m[0])) {
			found = append(found, m[1])
		}
	}
	var secrets []string
	for _, secret := range found {
		for _, plain := range []string{secret, decoded(secret), decoded(strings.ReplaceAll(secret, "+", " "))} {
			secrets = append(secrets, plain, url.QueryEscape(plain), url.UserPassword("", plain).String()[len(":"):])
		}
	}
	secrets = slices.DeleteFunc(secrets, func(s string) bool { return s == "" })
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	return slices.Compact(secrets)
}
