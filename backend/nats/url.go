package nats

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	neturl "net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/simba-go/simba/backend/internal/durability"
	"github.com/simba-go/simba/backend/internal/hosturl"
	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/pemfile"
)

// parameterNames are the parameters of a URL.
var parameterNames = []string{"bucket", "replicas", maxlease.Parameter, durability.Parameter, "creds", "tls", "ca", "cert", "key"}

// parseURL splits a URL into the servers with the user, in the form of package nats, and the options. Errors contain no part of the URL
// that could be a password.
func parseURL(url string) (servers string, connect []nats.Option, options Options, err error) {
	url, query, _ := strings.Cut(url, "?")
	if servers, err = parseServers(url); err != nil {
		return "", nil, options, err
	}
	parameters, err := hosturl.ParseParameters(query, parameterNames...)
	if err != nil {
		return "", nil, options, err
	}
	if connect, err = parseTLS(parameters, strings.Contains(servers, "tls://")); err != nil {
		return "", nil, options, err
	}
	if parameters.Has("creds") {
		connect = append(connect, userCredentials(parameters.Get("creds")))
	}
	if text := parameters.Get("replicas"); parameters.Has("replicas") {
		if options.Replicas, err = strconv.Atoi(text); err != nil || options.Replicas < 1 || options.Replicas > 5 {
			return "", nil, options, fmt.Errorf("invalid parameter replicas=%.40q: want 1 to 5", text)
		}
	}
	if parameters.Has(durability.Parameter) {
		if options.OptionalDurability, err = durability.Parse(parameters.Get(durability.Parameter)); err != nil {
			return "", nil, options, err
		}
	}
	options.Bucket = cmp.Or(parameters.Get("bucket"), defaultBucket)
	if options.MaxLease, err = parameters.MaxLease(); err == nil {
		err = options.check()
	}
	return servers, connect, options, err
}

// nextURL matches the start of a further URL in a list such as nats://a,nats://b, the form that the
// tools of NATS use.
var nextURL = regexp.MustCompile(`, *((nats|tls)://)`)

// parseServers returns one URL for each host, separated by commas.
func parseServers(urls string) (string, error) {
	var list, addresses []string
	for url := range strings.SplitSeq(nextURL.ReplaceAllString(urls, "\n$1"), "\n") {
		scheme, rest, ok := strings.Cut(url, "://")
		if !ok || scheme != "nats" && scheme != "tls" {
			return "", errors.New("want nats://HOST:4222/?bucket=NAME, or tls://")
		}
		hosts, path, _ := strings.Cut(rest, "/")
		if path != "" {
			return "", errors.New("the URL has a path; write ?bucket=NAME for a bucket, and escape / in a password as %2F")
		}
		user := hosts[:strings.LastIndex(hosts, "@")+1]
		for host := range strings.SplitSeq(hosts[len(user):], ",") {
			if host == "" {
				return "", errors.New("the URL has no host, or an empty one")
			}
			server := scheme + "://" + strings.ReplaceAll(user, ",", "%2C") + host
			if _, err := neturl.Parse(server); err != nil || strings.Contains(user, "#") || len(host) > maxHost {
				return "", errors.New("invalid host, user or password; special characters are escaped with %")
			}
			list = append(list, server)
			addresses = append(addresses, host)
		}
	}
	if err := hosturl.CheckPorts(addresses...); err != nil {
		return "", err
	}
	return strings.Join(list, ","), nil
}

// maxHost is the length of the longest name in the DNS, with a port.
const maxHost = 255 + len(":65535")

// parseTLS returns the options for TLS, which apply to all servers. demanded says that a server has
// the scheme tls. The library reads the files again for each connection.
func parseTLS(parameters hosturl.Parameters, demanded bool) ([]nats.Option, error) {
	if demanded && !parameters.Has("tls") {
		parameters.Set("tls", "true")
	}
	files, err := parameters.TLS()
	if err == nil && files == nil && demanded {
		err = errors.New("the parameter tls=false contradicts the scheme tls://")
	}
	if err != nil || files == nil {
		return nil, err
	}
	options := []nats.Option{nats.Secure(&tls.Config{})}
	var (
		cert nats.TLSCertHandler
		cas  nats.RootCAsHandler
	)
	if files.CA != "" {
		cas = func() (*x509.CertPool, error) { return pemfile.CAs(files.CA) }
	}
	if files.Cert != "" {
		cert = func() (tls.Certificate, error) { return pemfile.KeyPair(files.Cert, files.Key) }
	}
	if cert != nil || cas != nil {
		options = append(options, nats.ClientTLSConfig(cert, cas))
	}
	_, err = files.Load()
	return options, err
}
