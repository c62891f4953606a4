package redact

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	for _, c := range []struct{ url, secret string }{
		{"postgres://user:hunter2@host/db", "hunter2"},
		{"postgres://user:p%40ss%2Fword@host/db", "p@ss/word"},
		{"postgres://user:p%40ss%2Fword@host/db", "p%40ss%2Fword"},
		{"postgres://user:a b@host:notaport/db", "a b"},
		{"redis://:s3cret@host:6379/0", "s3cret"},
		{"redis://host/0?password=s3cret&db=1", "s3cret"},
		{"postgres://host/db?sslkey=abc&sslpassword=hidden-one", "hidden-one"},
		{"mysql://user:with@sign@host/db", "with@sign"},
		{"mysql:user:with@sign@tcp(host)/db", "with@sign"},
		{"postgres:host=h user=u password=s3cret dbname=d", "s3cret"},
		{"nats://s3cret@host", "s3cret"},
		{"x://u:aa@h?token=aaa", "aaa"},
		{"mysql://host/db?passwrd=471100", "471100"},
		{"mysql://host/db?trustStorePassword=123", "123"},
		{"s3://bucket?secret_key=s3cret&access_key=a.b", "s3cret"},
	} {
		cause := fmt.Errorf("cannot use %s (%s): %w", c.url, c.secret, errBoom)
		err := Error(cause, c.url)
		if strings.Contains(err.Error(), c.secret) || !strings.Contains(err.Error(), redacted) {
			t.Errorf("%s: got %q", c.url, err)
		}
		if !errors.Is(err, errBoom) {
			t.Errorf("%s: the error does not match its cause", c.url)
		}
	}
	const plain = "sqlite:/var/lib/leases.db"
	if err := Error(fmt.Errorf("cannot use %s", plain), plain); err.Error() != "cannot use "+plain {
		t.Errorf("got %q", err)
	}
	if Error(nil, "x://u:p@h") != nil {
		t.Error("Error(nil) returned an error")
	}
}

var errBoom = errors.New("boom")

func TestText(t *testing.T) {
	for text, want := range map[string]string{
		"dial redis://u:it's@host/0 failed": "dial [hidden] failed",
		"host=h sslpassword=a key=b user=u": "host=h [hidden] [hidden] user=u",
		"password='two words' user=u":       "[hidden] user=u",
		"open postgres://u:a b@host/db: no": "open [hidden] no",
		"open u:p@ss@tcp(db:3306)/app":      "open [hidden]/app",
		"open u:p@(db:3306)/app":            "open [hidden]/app",
		"open u:p@/app":                     "open [hidden]/app",
		`{"dsn":"u:p@tcp(db)/app"}`:         `{"dsn":"[hidden]/app"}`,
		"from:ann@example.com(Ann) bounced": "from:ann@example.com(Ann) bounced",
		`no module {"path":"@/lib"}`:        `no module {"path":"@/lib"}`,
		`password="a b" user=u`:             "[hidden] user=u",
		`got {"api_token": "a\"b"}`:         `got {"[hidden]}`,
		"sent Authorization: Basic dTpw":    "sent [hidden]",
		"password authentication failed":    "password authentication failed",
		"dial tcp 127.0.0.1:1: refused":     "dial tcp 127.0.0.1:1: refused",
	} {
		if got := Text(text); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestSecretInAHarmlessParameterIsHidden(t *testing.T) {
	for _, parameter := range []string{
		"allowNativePasswords=true?password=QZ", "allowNativePasswords=QZ", "sslkey=/a.key,password=QZ",
		"sslkey=/a.key%26password%3DQZ", "sslkey=-----BEGIN%20PRIVATE%20KEY-----QZ", "key=app:QZ@host",
		"key=" + strings.Repeat("a/QZ", 10), "passfile=/a&password=QZ",
	} {
		url := "x://host?" + parameter
		if err := Error(errors.New(url), url); strings.Contains(err.Error(), "QZ") {
			t.Errorf("got %q", err)
		}
	}
}
