package stores

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/mysql"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/sqlite"
)

func TestAClosedConnectionIsAnOutage(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() { // like a proxy whose server is down
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	}()
	for _, form := range []string{
		"postgres://a@%s/a", "mysql://a@%s/a", "redis://%s", "redis://%s?master_name=m", "zookeeper://%s/a",
	} {
		l, err := Parse(fmt.Sprintf(form, listener.Addr()))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		if _, err := l.Open(ctx); err == nil || !l.IsOutage(err) {
			t.Errorf("%s: %v is no outage", form, err)
		}
		cancel()
	}
}

type sqlState string

func (s sqlState) Error() string    { return string(s) }
func (s sqlState) SQLState() string { return string(s) }

type httpStatus int

func (s httpStatus) Error() string       { return fmt.Sprint(int(s)) }
func (s httpStatus) HTTPStatusCode() int { return int(s) }

func TestOutagesAndMistakes(t *testing.T) {
	_, noFile := os.Open(filepath.Join(t.TempDir(), "ca.pem"))
	for _, c := range []struct {
		kind   string
		err    error
		outage bool
	}{
		{"postgres", sqlState("57P03"), true},
		{"postgres", sqlState("3D000"), false},
		{"postgres", postgres.ErrNoSchema, false},
		{"postgres", noFile, false},
		{"redis", &net.OpError{Err: &net.DNSError{IsNotFound: true}}, true},
		{"redis", errors.New("the Sentinel does not know the master_name"), true},
		{"postgres", sqlState("53200"), true},
		{"postgres", sqlState("XX000"), true},
		{"mysql", errors.New("Error 1226: User has exceeded the 'max_user_connections' resource"), true},
		{"redis", &net.OpError{Err: &net.DNSError{IsTimeout: true}}, true},
		{"mysql", mysql.ErrNoSchema, false},
		{"redis", errors.Join(io.EOF, &tls.CertificateVerificationError{Err: io.EOF}), false},
		{"postgres", x509.UnknownAuthorityError{}, false},
		{"redis", tls.RecordHeaderError{}, false},
		{"redis", &net.OpError{Op: "remote error", Err: tls.AlertError(42)}, false},
		{"s3", http.ErrSchemeMismatch, false},
		{"etcd", backend.ErrPermission, false},
		{"nats", backend.ErrVersion, false},
		{"s3", httpStatus(503), true},
		{"s3", httpStatus(404), false},
		{"sqlite", sqlite.ErrFull, true},
		{"sqlite", context.DeadlineExceeded, false},
	} {
		if got := (Location{Kind: c.kind}).IsOutage(fmt.Errorf("wrapped: %w", c.err)); got != c.outage {
			t.Errorf("%s, %v: got %t", c.kind, c.err, got)
		}
	}
}

func TestPasswordFromAFileIsHidden(t *testing.T) {
	const password = "tiger &/@lily"
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{"postgres://app@db/app", "redis://db", "mysql://app@db/app"} {
		l, err := Parse(address + "?password_file=" + url.PathEscape(path))
		if got := l.Hide(password + " " + l.URL); err != nil || strings.Contains(got, "tiger") {
			t.Errorf("%s: got %q, %v", address, got, err)
		}
	}
}
