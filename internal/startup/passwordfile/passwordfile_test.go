package passwordfile

import (
	"errors"
	neturl "net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

// withFile resolves a URL in which FILE stands for the parameter, with a file of this content.
func withFile(t *testing.T, url, content string) (string, error) {
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	kind, _, _ := strings.Cut(url, ":")
	url, _, err := Resolve(kind, strings.ReplaceAll(url, "FILE", "password_file="+path))
	return url, err
}

func TestPlaceOfThePassword(t *testing.T) {
	for url, want := range map[string]string{
		"postgres://app@db/app?FILE&sslmode=require": "postgres://app@db/app?sslmode=require&password=PW",
		"mysql://app@db:3306/app?FILE":               "mysql://app:PW@db:3306/app",
		"redis://db:6379?namespace=a&FILE":           "redis://:PW@db:6379?namespace=a",
		"redis://:s@sentinel?master_name=m&FILE":     "redis://:s@sentinel?master_name=m&password=PW",
		"zookeeper://app:@a:1,b:2/ns?FILE":           "zookeeper://app:PW@a:1,b:2/ns",
		"etcd://app@[::1]:1/ns?FILE":                 "etcd://app:PW@[::1]:1/ns",
		"nats://app@a:1,nats://app@b?FILE":           "nats://app:PW@a:1,nats://app:PW@b",
		"nats://a:1,b?FILE":                          "nats://PW@a:1,b",
		"redis://db?old_password_file=x":             "redis://db?old_password_file=x",
	} {
		want = strings.ReplaceAll(want, "PW", "%20%241%40%2F%2C%26%2B%25%27%C3%A9")
		if got, err := withFile(t, url, "\ufeff $1@/,&+%'é\r\n"); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", url, got, err, want)
		}
	}
}

func TestFormsOfTheFile(t *testing.T) {
	for content, want := range map[string]string{
		"pw": "pw", "p": "p", "pw\r\n\r\n": "pw", "pw\n \t\n": "pw", "pw\r\n  ": "pw",
		" pw \t\n \n": " pw \t", "  \n": "  ", `"pw"`: `"pw"`,
		"caf\xe9\n": "caf\xe9", "\ufeffcaf\xe9\n": "caf\xe9",
		"\xff\xfep\x00\xe9\x00\r\x00\n\x00": "pé", "\xfe\xff\x00p\x00\xe9": "pé",
	} {
		url, err := withFile(t, "postgres://db?FILE", content)
		_, escaped, _ := strings.Cut(url, "password=")
		if got, _ := neturl.PathUnescape(escaped); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", content, got, err, want)
		}
	}
}

func TestMistakes(t *testing.T) {
	for _, c := range []struct{ url, content, want string }{
		{"redis://db?FILE", "\n", "is empty"},
		{"redis://db?FILE", "tiger\ntiger", "not one line"},
		{"redis://db?FILE", strings.Repeat("tiger", maxPassword), "more than 65536 bytes"},
		{"redis://db?FILE.missing", "tiger", "secret.missing"},
		{"redis://db?password_file=", "tiger", "want the path"},
		{"redis://db?FILE&FILE", "tiger", "one file"},
		{"mysql://app:tiger@db?FILE", "tiger", "also has a password"},
		{"postgres://db?password=tiger&FILE", "tiger", "also has a password"},
		{"s3://bucket?FILE", "tiger", "AWS_SHARED_CREDENTIALS_FILE"},
	} {
		_, err := withFile(t, c.url, c.content)
		if !errors.Is(err, backend.ErrURL) || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), "tiger") {
			t.Errorf("%s: got %v, want %q", c.url, err, c.want)
		}
	}
}
