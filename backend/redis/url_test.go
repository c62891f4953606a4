package redis

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// protection returns "refused", "plain", "unverified" or "verified".
func protection(url string) string {
	config, err := parseURL(url, false)
	switch {
	case errors.Is(err, backend.ErrURL):
		return "refused"
	case config.sentinel != nil && config.sentinel.Dialer == nil, config.cluster != nil && config.cluster.Dialer == nil,
		config.single != nil && config.single.Dialer == nil:
		return "plain"
	}
	u, _, _ := splitURL(url)
	if source, _ := splitTLS(u); source.insecure {
		return "unverified"
	}
	return "verified"
}

var providerURLs = map[string]string{
	"redis://h:99999?addr=h:65535":            "plain",
	"redis://h?pool_size=0&max_idle_conns=-1": "plain",
	"redis://default:p@h:1?family=0":          "plain",
	"valkey://h?ssl=False":                    "plain",
	"valkeys://default:p@h:1?":                "verified",
	"redis://h?ssl=True":                      "verified",
	"redis://h?tls=true&ssl=true":             "verified",
	"rediss://:p@h/0?ssl_cert_reqs=required":  "verified",
	"rediss://:p@h?ssl_cert_reqs=CERT_NONE":   "unverified",
	"rediss://h?skip_verify=true":             "unverified",
	"redis://h?ssl_cert_reqs=required":        "refused",
	"redis://h?sslmode=require":               "refused",
	"redis://h?ssl=true;abortConnect=false":   "refused",
	"redis://h?client_name=a?ssl=true":        "refused",
	"redis://h?family=0?tls=true":             "refused",
	"redis://:p@h:6380,ssl=True/0?":           "refused",
	"redis://h1,h2:6379?":                     "refused",
	"redis://u:p,q@h?":                        "plain",
	"redis://h?tls":                           "refused",
	"redis://h?tls=false&tls=true":            "refused",
	"redis://h?client_name=a#b&tls=true":      "refused",
	"rediss://h?tls=false":                    "refused",
	"rediss://h?ca=/no/such/file":             "refused",
	"unix:///redis.sock?tls=true":             "refused",
}

func TestProviderURLs(t *testing.T) {
	for url, want := range providerURLs {
		for _, topology := range []string{"", "&addr=h2:1", "&master_name=m"} {
			if got := protection(url + topology); got != want {
				t.Errorf("%s: %s, want %s", url+topology, got, want)
			}
		}
	}
}

func FuzzURL(f *testing.F) {
	for url := range providerURLs {
		f.Add(url)
	}
	f.Add("redis://h?" + strings.Repeat("x", 10_000))
	f.Fuzz(func(t *testing.T, url string) {
		_, err := parseURL(url, false)
		if err != nil && (!errors.Is(err, backend.ErrURL) || len(err.Error()) > 2500) {
			t.Fatalf("got %v", err)
		}
		if err == nil && (strings.HasPrefix(url, "rediss:") || strings.HasSuffix(url, "&tls=true") && strings.Contains(url, "?")) && protection(url) == "plain" {
			t.Fatal("TLS was dropped")
		}
	})
}

// Whatever the server has stored, the client gets an error or values within the protocol's limits.
func FuzzReply(f *testing.F) {
	f.Add("1", int64(1))
	f.Add("9007199254740992", int64(1))
	f.Add("-1", int64(-1<<63))
	f.Add("1", int64(1<<62))
	f.Fuzz(func(t *testing.T, text string, number int64) {
		for _, v := range []any{text, number, []any{text}, []any{"session", text, number, "label"}} {
			var r replyReader
			o := r.outcome("name", v)
			if r.err == nil && (max(o.Token, o.Holder.Token) > backend.MaxToken || min(o.Withheld, o.Holder.Remaining) < 0) {
				t.Errorf("%v: got %+v", v, o)
			}
		}
		if l := parseGranted("name " + text); l.Token > backend.MaxToken {
			t.Errorf("got %+v", l)
		}
	})
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, err := parseURL(url, false)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"redis://app:PASSWORD@db:6379/0", "rediss://:PASSWORD@db", "valkey://:PASSWORD@db?master_name=main",
		"redis://PASSWORD@db", "rediss://:PASSWORD@db?client_name=a@b&ca=/missing", "rediss://app:1?ca=PASSWORD@db")
}

func TestAtSignInAParameterHidesNoOtherError(t *testing.T) {
	for url, want := range map[string]string{
		"redis://h?client_name=a@b&max_lease=90":       "invalid max_lease",
		"rediss://u:p@h:1?client_name=a@b&ca=/missing": "/missing",
		"rediss://u:p@h:1?ca=/missing&client_name=a@b": "cannot read a file",
		"unix:///run/redis@main.sock?max_lease=90":     "invalid max_lease",
	} {
		_, err := parseURL(url, false)
		expectError(t, err, want)
	}
}
