package storeurl

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

func isParameter(name string) bool {
	return slices.Contains([]string{"TimeZone", "host", "master_name"}, name)
}

func TestDriverGetsAPlainURLWithoutItsPassword(t *testing.T) {
	for _, c := range []struct{ kind, url, rest, password string }{
		{"postgres", "postgres://app:p%40ss+w:&=@db:5432,[::1]/shop?sslmode=require", "postgres://app:xxxxx@db:5432,[::1]/shop?sslmode=require", "p@ss+w:&="},
		{"postgres", "postgres:///?TimeZone=UTC&host=db&password=a%20b&user=app%40azure", "postgres:///?TimeZone=UTC&host=db&password=xxxxx&user=app%40azure", "a b"},
		{"postgres", "postgres://app@db/shop?sslkey=/tls/a.key&options=-cx%3D1&simba_direct=postgres://app%40db:5433/shop", "", ""},
		{"mysql", "mysql://app:a%2Fb@db/shop?allowNativePasswords=true", "mysql://app:xxxxx@db/shop?allowNativePasswords=true", "a/b"},
		{"mysql", "mysql://app:a%2Bb@tcp(db:3306)/shop", "mysql://app:xxxxx@tcp(db:3306)/shop", "a+b"},
		{"mysql", "app:a%40@tcp(x)/y?z@unix(/run/my.sock)/shop?parseTime=true", "app:xxxxx@unix(/run/my.sock)/shop?parseTime=true", "a%40@tcp(x)/y?z"},
		{"redis", "rediss://:word@cache:6380/1?key=/tls/a.key", "rediss://:xxxxx@cache:6380/1?key=/tls/a.key", "word"},
		{"redis", "redis://:own@s:26379?master_name=m&password=word", "redis://:own@s:26379?master_name=m&password=xxxxx", "word"},
		{"redis", "redis://:own@s:26379?master_name=m", "", ""},
		{"nats", "nats://word@a,b", "nats://xxxxx@a,b", "word"},
		{"nats", "tls://app:word@a,tls://app:word@b?bucket=x", "tls://app:xxxxx@a,b?bucket=x", "word"},
		{"nats", "nats://a,nats://b", "", ""},
		{"etcd", "etcd://app:word@a:2379,b/apps", "etcd://app:xxxxx@a:2379,b/apps", "word"},
		{"sqlite", `sqlite:C:\my data\a.db`, "", ""},
		{"sqlite", "sqlite:/home/ann@corp/a.db", "", ""},
		{"kubernetes", "kubernetes:shop?server=http://127.0.0.1:8001", "", ""},
		{"custom", "custom://app:word@db", "", ""},
	} {
		u := Read(c.kind, c.url, nil, isParameter)
		ctx, rest := u.ForDriver(t.Context())
		want, password := c.rest, ""
		if want == "" {
			want = c.url
		}
		if file := passwordfile.FromContext(ctx); file != nil {
			password = file.Password()
		}
		if !u.IsPlain() || rest != want || password != c.password {
			t.Errorf("%s: plain: %t, %s and %q; want %s and %q", c.url, u.IsPlain(), rest, password, want, c.password)
		}
		if err := errors.New("details"); u.Error(err) != err {
			t.Errorf("%s: got %q, want the driver's error", c.url, u.Error(err))
		}
	}
}

func TestOtherURLsGetAFixedText(t *testing.T) {
	for url, kind := range map[string]string{
		"postgres://app:a@QZ?k=7@db/shop":                   "postgres",
		"postgres://app:1/QZ@db/shop":                       "postgres",
		"postgres://app:QZ":                                 "postgres",
		"postgres://app:QZ%@db":                             "postgres",
		"postgres://db/shop&password=QZ":                    "postgres",
		"postgres://db/shop?sslpassword=QZ":                 "postgres",
		"postgres://db/shop?password=a&QZ=1":                "postgres",
		"postgres://app:a@db/shop?password=QZ":              "postgres",
		"postgres:///?dbname=postgres%3A%2F%2Fa%3AQZ%40db":  "postgres",
		"postgres://db?simba_direct=postgres://a:QZ%40db":   "postgres",
		"postgres://db?sslkey=" + strings.Repeat("QZ/", 20): "postgres",
		"mysql://db/shop?passwrd=QZ":                        "mysql",
		"mysql://db/shop?allowNativePasswords=QZ":           "mysql",
		"mysql://app:Q+Z@tcp(db)/shop":                      "mysql",
		"redis://QZ@cache":                                  "redis",
		"redis://cache?master_name=m&password=a&QZ":         "redis",
		"nats://a:QZ@one,nats://b:QZ@two":                   "nats",
		"nats://a:QZ@one,nats://two":                        "nats",
		"kubernetes:shop?server=http://QZ@api":              "kubernetes",
		"sqlite://app:QZ@db/shop":                           "sqlite",
		"postgres://db/shop;pw=QZ":                          "postgres",
		"postgres://app:a@db;QZ/shop":                       "postgres",
		"mysql://db/shop%3BQZ?tls=true":                     "mysql",
		"app@tcp(db)/shop;QZ":                               "mysql",
		"redis://cache/0;QZ":                                "redis",
		"sqlite:a.db;QZ":                                    "sqlite",
		"custom://db/shop;QZ":                               "custom",
		"custom://app:a/QZ@db":                              "custom",
	} {
		u := Read(kind, url, nil, isParameter)
		if _, given := u.ForDriver(t.Context()); given != url {
			t.Errorf("%s: the driver gets %s", url, given)
		}
		err := u.Error(fmt.Errorf("%w: %s", backend.ErrURL, url))
		if text := err.Error(); !strings.HasPrefix(text, "simba: "+kind+": the URL is invalid; ") || strings.Contains(text, "QZ") {
			t.Errorf("%s: got %q", url, text)
		}
		if !errors.Is(err, backend.ErrURL) {
			t.Errorf("%s: the error does not match its cause", url)
		}
	}
}

func TestCustomStoreMayNotQuoteItsPassword(t *testing.T) {
	const url = "custom://app:Q%2FZ@db"
	for _, quoted := range []string{url, "Q/Z"} {
		if err := Read("custom", url, nil, isParameter).Error(errors.New("cannot use " + quoted)); strings.Contains(err.Error(), quoted) {
			t.Errorf("got %q", err)
		}
	}
}

func TestSecrets(t *testing.T) {
	for url, secret := range map[string]string{
		"postgres://user:p%40ss%2Fword@host/db":            "p@ss/word",
		"postgres://user:a b@host:notaport/db":             "a b",
		"postgres://user:a/b@host/db":                      "a/b",
		"postgres://user:word@host/db?user=a@b":            "word",
		"postgres://host/db?sslkey=abc&sslpassword=hidden": "hidden",
		"redis://host/0?password=s3cret&db=1":              "s3cret",
		"user:with@sign@tcp(host)/db":                      "with@sign",
		"nats://s3cret@host":                               "s3cret",
		"mysql://host/db?trustStorePassword=123":           "123",
	} {
		if got := Read("", url, nil, isParameter).Secrets(); !slices.Contains(got, secret) {
			t.Errorf("%s: got %q, want %q among them", url, got, secret)
		}
	}
	for _, url := range []string{"sqlite:/var/lib/leases.db", "mysql://app@tcp(db)/shop", "postgres://app@db:5432/shop?sslkey=a.key"} {
		if got := Read("", url, nil, isParameter).Secrets(); len(got) > 0 {
			t.Errorf("%s: got %q, want none", url, got)
		}
	}
}
