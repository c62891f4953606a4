package redis

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend/internal/hosturl"
)

// tlsInValue matches a query in which a parameter about TLS follows a second question mark.
var tlsInValue = regexp.MustCompile(`(?i)\?\w*(ssl|tls)\w*=`)

// aboutTLS matches the name of a parameter that may demand encryption.
var aboutTLS = regexp.MustCompile(`(?i)ssl|tls`)

// splitTLS removes the parameters for TLS from u, including the spellings of other clients. It
// returns nil for a URL without TLS. A parameter that it does not know stays, and is refused later.
func splitTLS(u *url.URL) (*tlsSource, error) {
	p := tlsParameters{values: u.Query()}
	on := p.flag(u.Scheme == "rediss", "tls", "ssl")
	before := len(p.values)
	files := hosturl.TLSFiles{CA: p.take("ca", "ssl_ca_certs"), Cert: p.take("cert", "ssl_certfile"), Key: p.take("key", "ssl_keyfile")}
	insecure := p.flag(false, "skip_verify")
	switch value := p.take("ssl_cert_reqs"); strings.TrimPrefix(strings.ToLower(value), "cert_") {
	case "":
	case "none":
		insecure = true
	case "required", "optional":
		insecure = false
	default:
		return nil, fmt.Errorf("invalid ssl_cert_reqs %.40q: want required or none", value)
	}
	for name := range p.values {
		if aboutTLS.MatchString(name) {
			return nil, fmt.Errorf("unknown parameter %.40q: for TLS, write rediss://, and if needed ca, cert, key or skip_verify", name)
		}
	}
	u.RawQuery = p.values.Encode()
	switch {
	case p.err != nil:
		return nil, p.err
	case !on && (u.Scheme == "rediss" || len(p.values) < before):
		return nil, errors.New("the URL both asks for TLS and leaves it off: for TLS, write rediss:// without tls=false")
	case !on:
		return nil, nil
	case u.Scheme == "unix":
		return nil, errors.New("a Unix socket has no TLS")
	}
	source := &tlsSource{files: files, host: u.Hostname(), insecure: insecure}
	_, err := source.load()
	return source, err
}

// tlsParameters reads parameters that have several names. It keeps the last error.
type tlsParameters struct {
	values url.Values
	err    error
}

// take removes a parameter and returns its value.
func (p *tlsParameters) take(names ...string) string {
	var values []string
	for _, name := range names {
		values = append(values, p.values[name]...)
		p.values.Del(name)
	}
	if len(values) == 0 {
		return ""
	}
	if len(slices.Compact(values)) > 1 || values[0] == "" && names[0] != "skip_verify" {
		p.err = fmt.Errorf("the parameter %s needs exactly one value", strings.Join(names, " or "))
	}
	return values[0]
}

// flag removes a parameter that is true or false, and returns its value.
func (p *tlsParameters) flag(missing bool, names ...string) bool {
	switch value := p.take(names...); strings.ToLower(value) {
	case "":
		return missing
	case "true", "1":
		return true
	case "false", "0":
	default:
		p.err = fmt.Errorf("invalid %s %.40q: want true or false", names[0], value)
	}
	return false
}
