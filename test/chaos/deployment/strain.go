package deployment

import (
	"context"
	"errors"
	"net/url"
	"regexp"

	"github.com/simba-go/simba/internal/testkit/proxy"
)

// Link is the network between a store and its servers.
type Link struct{ proxies []*proxy.Proxy }

// Throttle limits the traffic with each server to a number of bytes per second. 0 removes the limit.
func (l *Link) Throttle(bytesPerSecond int) {
	for _, p := range l.proxies {
		p.Throttle(bytesPerSecond)
	}
}

// Carried returns the bytes that the busiest server has received and sent.
func (l *Link) Carried() (bytes int) {
	for _, p := range l.proxies {
		bytes = max(bytes, p.Carried())
	}
	return bytes
}

var loopbackAddress = regexp.MustCompile(`127\.0\.0\.1(:|%3A)\d+`)

// NewLink returns a link, and a function that opens the store once through it ([SlowLink]).
func (d *Deployment) NewLink() (*Link, Opener) {
	link := new(Link)
	return link, func(ctx context.Context) (Store, error) {
		var failed error
		replace := func(text string) string {
			return loopbackAddress.ReplaceAllStringFunc(text, func(address string) string {
				address, _ = url.QueryUnescape(address) // the pattern allows no invalid escape
				p, err := proxy.New(address)
				if err != nil {
					failed = err
					return address
				}
				d.onStop(p.Close)
				link.proxies = append(link.proxies, p)
				return p.Addr
			})
		}
		open := d.openThrough
		if open == nil {
			open = func(ctx context.Context, replace func(string) string) (Store, error) {
				return d.open(ctx, replace(d.URL))
			}
		}
		store, err := open(ctx, replace)
		return store, errors.Join(err, failed)
	}
}

// backUpBeside is DuringBackup for a store whose ordinary backup leaves clients running.
func (d *Deployment) backUpBeside(ctx context.Context, f func()) error {
	return beside(f, func() error { return failure(d.Backup(ctx)) })
}

// beside calls f while work runs in the background, and returns when both have ended.
func beside(f func(), work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	f()
	return <-done
}
