// Package hosturl parses the URLs of stores with several hosts, which package net/url refuses:
//
//	SCHEME://USER:PASSWORD@HOST:PORT,HOST:PORT/PATH?PARAMETERS
//
// Errors are short, and contain no part of the URL that could be a password. The caller wraps
// them with its ErrURL.
package hosturl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	neturl "net/url"
	"strconv"
	"strings"
)

// URL is a parsed URL.
type URL struct {
	User, Password string     // unescaped
	Hosts          []string   // as written; see [Addresses]
	Path           string     // as written, with its first slash; empty if there is none
	Parameters     Parameters // only known ones
}

// Parse parses a URL with the scheme of form, an example for errors, such as
// "etcd://HOST:2379,HOST:2379/NAMESPACE". known has the names of the allowed parameters.
func Parse(url, form string, known ...string) (u URL, err error) {
	scheme, _, _ := strings.Cut(form, "://")
	rest, ok := strings.CutPrefix(url, scheme+"://")
	if !ok {
		return URL{}, fmt.Errorf("the URL must begin with %s://; want %s", scheme, form)
	}
	rest, query, _ := strings.Cut(rest, "?")
	if user, after, ok := strings.Cut(rest, "@"); ok {
		// Otherwise a host would be ignored: h1 in u:p@h1,u:p@h2 and in h1:2181/apps@h2.
		if strings.ContainsAny(user, "/,") || strings.Contains(after, "@") {
			return URL{}, errors.New("the URL may have one USER:PASSWORD@, in front of all servers; " +
				"in the user and the password, write @ as %40, / as %2F and a comma as %2C")
		}
		u.User, u.Password, _ = strings.Cut(user, ":")
		for _, part := range []*string{&u.User, &u.Password} {
			if *part, err = neturl.PathUnescape(*part); err != nil {
				return URL{}, errors.New("the user or the password has a % that is not followed by two hexadecimal digits")
			}
		}
		rest = after
	}
	if strings.Contains(rest, "://") {
		return URL{}, fmt.Errorf("a server has its own scheme; want %s, with ?tls=true for https", form)
	}
	hosts, _, _ := strings.Cut(rest, "/")
	if hosts == "" {
		return URL{}, fmt.Errorf("the URL has no server; want %s", form)
	}
	u.Hosts, u.Path = strings.Split(hosts, ","), rest[len(hosts):]
	u.Parameters, err = ParseParameters(query, known...)
	return u, err
}

// maxHost is the length of the longest name in the DNS.
const maxHost = 255

// Addresses checks that each server is HOST or HOST:PORT, and adds the default port. Errors do not
// quote a server, because the port in SCHEME://USER:PASSWORD is a password.
func Addresses(servers []string, defaultPort string) ([]string, error) {
	if len(servers) == 0 {
		return nil, errors.New("no server was given")
	}
	addresses := make([]string, len(servers))
	for i, server := range servers {
		host, port := split(server, defaultPort)
		n, err := strconv.ParseUint(port, 10, 16)
		if host == "" || len(host) > maxHost || strings.ContainsAny(host, " \t\r\n/\\?#@;[]") || err != nil || n == 0 {
			return nil, fmt.Errorf("invalid server %d of %d: want HOST or HOST:PORT, such as node1.example.com:%s", i+1, len(servers), defaultPort)
		}
		addresses[i] = net.JoinHostPort(host, port)
	}
	return addresses, nil
}

// split splits an address. The host is empty if the address is invalid.
func split(server, defaultPort string) (host, port string) {
	bare := strings.TrimSuffix(strings.TrimPrefix(server, "["), "]")
	if _, err := netip.ParseAddr(bare); err == nil || !strings.Contains(server, ":") {
		return bare, defaultPort
	}
	host, port, _ = net.SplitHostPort(server)
	return host, port
}
