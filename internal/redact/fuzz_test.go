package redact_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/redact"
)

// FuzzError: whatever surrounds a password in a URL, an error that quotes the URL does not show it.
func FuzzError(f *testing.F) {
	f.Add("scott", "!", "host:1/db?x=y")
	f.Add("", "/#?", "[::1")
	f.Add("scott", "\"", "host")
	f.Fuzz(func(t *testing.T, user, tail, rest string) {
		const secret = "Tiger4711"
		if strings.Contains(user+tail+rest, secret) {
			return
		}
		raw := "redis://" + url.QueryEscape(user) + ":" + secret + tail + "@" + rest
		for _, format := range []string{"cannot open %s", "cannot open %q"} {
			if err := redact.Error(fmt.Errorf(format, raw), raw); strings.Contains(err.Error(), secret) {
				t.Errorf("the error shows the password: %v", err)
			}
		}
	})
}
