package stores

import (
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/simba-go/simba/internal/startup/setting"
	"github.com/simba-go/simba/internal/startup/storeurl"
)

// secretVariables are the variables from which the drivers take secrets, by the kind of store.
var secretVariables = map[string][]string{
	"postgres": {"PGPASSWORD", "PGSSLPASSWORD"},
	"s3":       {"AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN"},
}

// A Parser parses each URL only once, because its password_file may be a pipe. The zero value is
// ready for use by one goroutine.
type Parser struct {
	results map[string]func() (Location, error)
}

// Parse is like the function [Parse].
func (p *Parser) Parse(url string) (Location, error) {
	if p.results == nil {
		p.results = make(map[string]func() (Location, error))
	}
	if p.results[url] == nil {
		p.results[url] = sync.OnceValues(func() (Location, error) { return Parse(url) })
	}
	return p.results[url]()
}

// Reveals reports whether a text contains the URL of a store or one of its secrets. The URL may be
// empty or invalid.
func (p *Parser) Reveals(text, url string) bool {
	l, _ := p.Parse(url) // after an error, only the URL itself counts
	url = setting.Trim(url)
	secrets := slices.Concat([]string{url}, l.read().Secrets(), storeurl.Read(l.Kind, url, nil, l.scheme.IsParameter).Secrets())
	for _, name := range secretVariables[l.Kind] {
		secrets = append(secrets, os.Getenv(name))
	}
	isInText := func(secret string) bool { return secret != "" && strings.Contains(text, secret) }
	return slices.ContainsFunc(secrets, isInText)
}
