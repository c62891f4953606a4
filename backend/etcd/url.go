package etcd

import (
	"fmt"
	neturl "net/url"
	"strings"

	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// parameterNames are the parameters of a URL.
var parameterNames = []string{"tls", "ca", "cert", "key", maxlease.Parameter}

// defaultPort is the port on which members accept clients.
const defaultPort = "2379"

// parseURL parses a URL. Errors contain no part of it that could be a password.
func parseURL(url string) (endpoints []string, options Options, err error) {
	u, err := hosturl.Parse(url, "etcd://HOST:2379,HOST:2379/NAMESPACE", parameterNames...)
	if err == nil {
		options, err = optionsOf(u)
	}
	if err != nil {
		return nil, Options{}, fmt.Errorf("%w: %w", ErrURL, err)
	}
	return u.Hosts, options, nil
}

func optionsOf(u hosturl.URL) (options Options, err error) {
	options.User, options.Password = u.User, u.Password
	if options.Namespace, err = neturl.PathUnescape(strings.TrimPrefix(u.Path, "/")); err != nil {
		return options, err
	}
	if options.MaxLease, err = u.Parameters.MaxLease(); err != nil {
		return options, err
	}
	if options.tlsFiles, err = u.Parameters.TLS(); err != nil {
		return options, err
	}
	options.TLS, err = options.tlsFiles.Load()
	return options, err
}

// checkEndpoints checks addresses and adds the default port.
func checkEndpoints(endpoints []string) ([]string, error) {
	addresses, err := hosturl.Addresses(endpoints, defaultPort)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrURL, err)
	}
	return addresses, nil
}
