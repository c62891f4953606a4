package zookeeper

import (
	"errors"
	"strings"

	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/maxlease"
)

// parameterNames are the parameters of a URL.
var parameterNames = []string{"tls", "ca", "cert", "key", maxlease.Parameter}

// defaultPort is the port on which servers accept clients.
const defaultPort = "2181"

// parseURL parses a URL. Errors contain no part of it that could be a password.
func parseURL(url string) (servers []string, options Options, err error) {
	u, err := hosturl.Parse(url, "zookeeper://HOST:2181,HOST:2181/NAMESPACE", parameterNames...)
	if err != nil {
		return nil, options, err
	}
	options = Options{Namespace: u.Path, User: u.User, Password: u.Password}
	options.tlsFiles, err = u.Parameters.TLS()
	if err == nil {
		options.TLS, err = options.tlsFiles.Load()
	}
	if err == nil {
		options.MaxLease, err = u.Parameters.MaxLease()
	}
	if err != nil && u.User == "" && strings.Contains(url, "@") { // the ? may be part of the password
		err = errors.New("invalid parameters; in the user and the password, a ? must be escaped as %3F")
	}
	return u.Hosts, options, err
}
