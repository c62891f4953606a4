package stores

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Such a URL is not tried again. It is valid, though, so the exit code is not that of a usage error.
func TestURLThatDoesNotFitItsServer(t *testing.T) {
	testtier.Long(t)
	started := func(s *servers.Server, err error) *servers.Server {
		servers.Check(t, err)
		t.Cleanup(func() { s.Stop() })
		return s
	}
	redis := started(servers.Redis())
	for url, want := range map[string]string{
		"redis://" + redis.Addr + "/99":                                                   "out of range",
		"redis://" + started(servers.RedisSentinel(redis)).Addr:                           "master_name",
		"postgres://" + started(servers.Postgres()).Addr + "/postgres?sslmode=require":    "refused TLS",
		"mysql://root@" + started(servers.MariaDB("--skip-ssl")).Addr + "/mysql?tls=true": "not support TLS",
	} {
		_, err := registry.Open(t.Context(), url)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", url, err, want)
		} else if mustParse(t, url).IsOutage(err) || errors.Is(err, backend.ErrURL) {
			t.Errorf("%s: %q counts as an outage, or as an invalid URL", url, err)
		}
	}
}
