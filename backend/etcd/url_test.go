package etcd

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestURLs(t *testing.T) {
	for url, want := range map[string]struct {
		endpoints                 []string
		user, password, namespace string
		tls                       bool
	}{
		"etcd://one":                            {endpoints: []string{"one:2379"}},
		"etcd://one:1,[::1]:2,::2,10.0.0.1/a/b": {endpoints: []string{"one:1", "[::1]:2", "[::2]:2379", "10.0.0.1:2379"}, namespace: "a/b"},
		"etcd://u%40:p%2F%3f:@one/a?tls=true":   {endpoints: []string{"one:2379"}, user: "u@", password: "p/?:", namespace: "a", tls: true},
		"etcd://one?tls=false":                  {endpoints: []string{"one:2379"}},
	} {
		endpoints, options, err := parseURL(url)
		if err == nil {
			endpoints, err = checkEndpoints(endpoints)
		}
		if err != nil {
			t.Errorf("%s: %v", url, err)
			continue
		}
		if !slices.Equal(endpoints, want.endpoints) || options.User != want.user || options.Password != want.password ||
			options.Namespace != want.namespace || (options.TLS != nil) != want.tls {
			t.Errorf("%s: got %q, %+v", url, endpoints, options)
		}
	}
}

// Errors about a URL match ErrURL, and never contain the password.
func TestInvalidURLs(t *testing.T) {
	for _, url := range []string{
		"http://secret", "etcd://", "etcd:///a", "etcd://u:secret@", "etcd://u:secret", "etcd://u:sec%ret@one", "etcd://u:secret@one,v:secret@two",
		"etcd://u:secret/@one", "etcd://u:secret?@one", "etcd://u:secret@one/a?x=1", "etcd://u:secret@one/a?tls=yes!", "etcd://u:secret@one/a?ca=f",
		"etcd://u:secret@one/a?tls=true&ca=missing", "etcd://u:secret@one/a?tls=true&tls=true", "etcd://u:secret@one:0", "etcd://u:secret@one/a b", "etcd://u:secret@one/a//b",
		"etcd://u:secret@one/" + strings.Repeat("a", maxNamespace+1),
	} {
		if _, err := Open(t.Context(), url); !errors.Is(err, ErrURL) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v", url, err)
		}
	}
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, _, err := parseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"etcd://app:PASSWORD@a:2379,b/app")
}
