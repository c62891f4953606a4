package nats

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestURLs(t *testing.T) {
	for url, want := range map[string]struct {
		servers string
		tls     bool
	}{
		"nats://u:p@a:1,b":              {"nats://u:p@a:1,nats://u:p@b", false},
		"nats://u:p@a, nats://token@b/": {"nats://u:p@a,nats://token@b", false},
		"nats://a,tls://b":              {"nats://a,tls://b", true},
		"nats://a?tls=true":             {"nats://a", true},
		"nats://a:99999,b":              {"nats://a:99999,nats://b", false},
		"nats://a:99999":                {},
		"tls://a?tls=false":             {},
		"nats://a?ssl=true":             {},
	} {
		servers, connect, _, err := parseURL(url)
		if servers != want.servers || want.tls != (len(connect) > 0) || (err != nil) != (servers == "") {
			t.Errorf("%s: got %q, %d options, %v; want %+v", url, servers, len(connect), err, want)
		}
	}
}

func FuzzURL(f *testing.F) {
	f.Add("a:1,nats://b/?bucket=x&replicas=3&max_lease=1m")
	f.Add("a?bucket=" + strings.Repeat("x", 3000))
	f.Fuzz(func(t *testing.T, rest string) {
		if _, query, _ := strings.Cut(rest, "?"); strings.ContainsAny(query, "/%") {
			return // the parser would read files outside this folder
		}
		_, connect, _, err := parseURL("tls://u:secret@" + rest)
		if err == nil && len(connect) == 0 {
			t.Error("TLS was dropped")
		}
		if err != nil && (len(err.Error()) > 2000 || strings.Contains(err.Error(), "secret") && !strings.Contains(rest, "secret")) {
			t.Errorf("the error is too long, or has the password: %v", err)
		}
	})
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, _, _, err := parseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"nats://app:PASSWORD@db:4222", "tls://PASSWORD@db?bucket=app")
}
