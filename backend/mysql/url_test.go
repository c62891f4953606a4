package mysql

import (
	"errors"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// providerParameters has parameters of providers and ORMs, by what ParseURL makes of them.
var providerParameters = map[string][]string{
	"plain": {
		"", "ssl-mode=DISABLED", "useSSL=false&serverTimezone=UTC", "reconnect=true&strict=true", "connection_limit=5&charset=utf8mb4",
		"allowMultiQueries=true&cachePrepStmts=true&useBulkStmts=false&characterSetResults=utf8&nullCatalogMeansCurrent=true",
	},
	"optional": {"tls=preferred", "ssl-mode=PREFERRED"},
	"encrypted": {
		"ssl-mode=REQUIRED", "sslmode=require", "useSSL=true&requireSSL=true", "sslaccept=accept_invalid_certs",
		"ssl-mode=REQUIRED&tls=false", "ssl_mode=required&allowFallbackToPlaintext=true",
	},
	"verified": {
		"tls=true", "TLS=true", "ssl=true", "sslaccept=strict", `ssl={"rejectUnauthorized":true}`, "sslMode=VERIFY_IDENTITY",
		"ssl-mode=VERIFY_CA", "ssl_verify_identity=true", "tls=true&tls=false",
	},
	"refused": {
		"ssl", "tls", "ssl=Amazon+RDS", "ssl-mode=yes", "sslidentity=a.p12", "ssl-ca=absent.pem", "tls=required",
		"charset=utf8?ssl-mode=REQUIRED", "pool=5;tls=true", "allowMultiQueries=true;useSSL=true",
		"enabledTLSProtocols=TLSv1.2", "serverSslCert=ca.pem", "trustCertificateKeyStoreUrl=a.jks",
	},
}

func protection(c *mysql.Config, err error) string {
	switch {
	case errors.Is(err, backend.ErrURL) && strings.Contains(err.Error(), "tls=true"):
		return "refused"
	case err != nil:
		return err.Error()
	case c.TLS == nil:
		return "plain"
	case c.AllowFallbackToPlaintext:
		return "optional"
	case c.TLS.InsecureSkipVerify:
		return "encrypted"
	}
	return "verified"
}

func TestProviderURLs(t *testing.T) {
	for want, list := range providerParameters {
		for _, parameters := range list {
			for _, base := range []string{"mysql://app@127.0.0.1/shop?", "app@tcp(127.0.0.1)/shop?"} {
				c, err := ParseURL(base + parameters)
				if got := protection(c, err); got != want || err == nil && len(c.Params) > 0 {
					t.Errorf("%s%s: got %s, want %s and no server variables", base, parameters, got, want)
				}
			}
		}
	}
	c, _ := mysql.ParseDSN("app@tcp(127.0.0.1)/shop?ssl-mode=REQUIRED")
	if _, err := newConnector(c); err == nil {
		t.Error("the caller's configuration loses its demand for TLS")
	}
}

// JDBC has parameters whose names are like those of the server's variables and of Go's driver.
func TestParametersWithAnEffectAreKept(t *testing.T) {
	c, err := ParseURL("mysql://127.0.0.1/shop?maxAllowedPacket=4096&connectionAttributes=a:b" +
		"&character_set_results=utf8&transaction_isolation=1&autocommit=1")
	if err != nil || c.MaxAllowedPacket != 4096 || c.ConnectionAttributes != "a:b" || len(c.Params) != 3 {
		t.Errorf("got %+v, %v", c, err)
	}
	for _, name := range jdbcParameters {
		c, err := mysql.ParseDSN("/shop?" + name + "=1")
		if err != nil || c.Params[name] != "1" || strings.Contains(name, "_") {
			t.Errorf("%s is ignored, although the driver or the server may know it", name)
		}
	}
}

// Whatever else a URL has, its demand for TLS holds, and its password is not shown.
func FuzzParseURL(f *testing.F) {
	for _, list := range providerParameters {
		f.Add("127.0.0.1:3306", "shop", strings.Join(list, "&"))
	}
	f.Add("127.0.0.1", "shop", "a=)/b")
	f.Fuzz(func(t *testing.T, host, database, parameters string) {
		const password = "Tq7-made-up"
		for _, base := range []string{"mysql://app:" + password + "@" + host, "app:" + password + "@tcp(" + host + ")"} {
			url := base + "/" + database + "?" + parameters + "&ssl-mode=REQUIRED"
			switch c, err := ParseURL(url); {
			case err == nil && (c.TLS == nil || c.AllowFallbackToPlaintext):
				t.Errorf("%q does not require TLS", url)
			case err == nil:
			case !errors.Is(err, backend.ErrURL), len([]rune(err.Error())) > 600,
				strings.Contains(err.Error(), password) && strings.Count(url, password) == 1:
				t.Errorf("%q: got %v, want a short ErrURL without the password", url, err)
			}
		}
	})
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, err := ParseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"mysql://app:PASSWORD@db:3306/app", "mysql://app:PASSWORD@tcp(db)/app", "app:PASSWORD@tcp(db)/app")
}
