package hosturl

import (
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	neturl "net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/backend/internal/maxlease"
	"github.com/simba-go/simba/backend/internal/pemfile"
)

// Parameters are the parameters of a URL.
type Parameters struct{ neturl.Values }

// ParseParameters parses the part of a URL after the question mark. It refuses names that are not
// in known, so a demand for TLS in the spelling of a different client is never ignored.
func ParseParameters(query string, known ...string) (Parameters, error) {
	values, err := neturl.ParseQuery(query)
	if err != nil {
		return Parameters{}, errors.New("invalid parameters: want NAME=VALUE, separated by &, special characters escaped with %")
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case slices.Contains(known, name):
		case strings.Contains(query, "@"): // the name may be a part of the password
			return Parameters{}, fmt.Errorf("invalid parameters: want %s; in the user and the password, a ? must be escaped as %%3F", oneOf(known))
		default:
			return Parameters{}, fmt.Errorf("unknown parameter %.40q: want %s", name, oneOf(known))
		}
	}
	return Parameters{values}, nil
}

// oneOf returns a text such as "a, b or c".
func oneOf(names []string) string {
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " or " + names[last]
	}
	return strings.Join(names, "")
}

// TLSFiles are the paths of the PEM files for TLS. Each may be empty.
type TLSFiles struct {
	CA        string // the CAs to trust instead of those of the system
	Cert, Key string // a client certificate
}

// TLS returns the files in the parameters ca, cert and key if the parameter tls is true, and nil
// for a URL without TLS.
func (p Parameters) TLS() (*TLSFiles, error) {
	for _, name := range []string{"tls", "ca", "cert", "key"} {
		if len(p.Values[name]) > 1 {
			return nil, fmt.Errorf("the parameter %q appears twice", name)
		}
	}
	on, err := strconv.ParseBool(p.Get("tls"))
	switch {
	case err != nil && p.Has("tls"):
		return nil, fmt.Errorf("invalid parameter tls=%.40q: want true or false", p.Get("tls"))
	case on:
		return &TLSFiles{CA: p.Get("ca"), Cert: p.Get("cert"), Key: p.Get("key")}, nil
	case p.Has("ca") || p.Has("cert") || p.Has("key"):
		return nil, errors.New("the parameters ca, cert and key need tls=true")
	}
	return nil, nil
}

// Load reads the files. If f is nil, so is the result. A store that calls Load for each connection
// follows rotated certificates.
func (f *TLSFiles) Load() (*tls.Config, error) {
	if f == nil {
		return nil, nil
	}
	config := &tls.Config{}
	if f.CA != "" {
		var err error
		if config.RootCAs, err = pemfile.CAs(f.CA); err != nil {
			return nil, fmt.Errorf("the parameter ca: %.500w", err)
		}
	}
	if f.Cert != "" || f.Key != "" {
		pair, err := pemfile.KeyPair(f.Cert, f.Key)
		if err != nil {
			return nil, fmt.Errorf("the parameters cert and key: %.500w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// MaxLease returns the value of the parameter max_lease, or 0 if the URL has none.
func (p Parameters) MaxLease() (time.Duration, error) {
	if !p.Has(maxlease.Parameter) {
		return 0, nil
	}
	return maxlease.Parse(strings.Join(p.Values[maxlease.Parameter], ",")) // two values are invalid
}
