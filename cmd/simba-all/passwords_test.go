package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/testlog"
	"github.com/simba-go/simba/internal/testkit/testseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// forms has each place of a password in the URL of each store. No host has an address.
var forms = []string{
	"postgres://app:%s@db.invalid/app",
	"postgres://db.invalid/app?password=%s",
	"postgres://db.invalid/app?password=%s&sslmode=disable",
	"postgres://db.invalid/app?sslpassword=%s",
	"postgres://db.invalid/app?simba_direct=postgres://app:%s@db.invalid/app",
	"host=db.invalid password=%s dbname=app",
	"host=db.invalid password='%s' dbname=app",
	"host=db.invalid dbname=postgres://app:%s@db.invalid/app",
	"mysql://app:%s@db.invalid/app",
	"mysql://db.invalid/app?user=app&password=%s",
	"mysql://app:%s@tcp(db.invalid)/app",
	"app:%s@tcp(db.invalid)/app",
	"redis://app:%s@db.invalid",
	"redis://%s@db.invalid",
	"redis://:%s@db.invalid?addr=other.invalid:6379",
	"redis://:%s@db.invalid?master_name=main",
	"redis://db.invalid?master_name=main&password=%s",
	"zookeeper://app:%s@db.invalid,other.invalid/app",
	"etcd://app:%s@db.invalid,other.invalid/app",
	"nats://app:%s@db.invalid",
	"nats://%s@db.invalid,other.invalid",
	"kubernetes:app?server=http://app:%s@db.invalid",
	"kubernetes:app?server=http://%s@db.invalid",
	"s3://app:%s@bucket?endpoint=http://127.0.0.1:1",
	"sqlite://app:%s@db.invalid/app",
}

// withoutNames makes each look-up fail, so that a part of a password reaches no host.
func withoutNames() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return nil, errors.New("this test has no name server")
	}}
}

// withoutNamesVariable makes the command call withoutNames.
const withoutNamesVariable = "SIMBA_TEST_WITHOUT_NAMES"

// drawPassword returns parts that no message has by chance, joined by special characters. The first
// part may look like a port.
func drawPassword(r testseed.Rand) (password string, parts []string) {
	marks := strings.Split(`@ @ @ / / ? ? # & = : , % %40 %2F + ; ' " \ ( ) [ ] ^ $ ! *`, " ")
	marks = append(marks, " ")
	for i := range 1 + r.IntN(4) {
		part := fmt.Sprintf("q%xz", 0x10000+r.IntN(0xf0000))
		if i == 0 && r.IntN(4) == 0 {
			part = fmt.Sprint(43000 + r.IntN(999))
		}
		if i > 0 {
			password += marks[r.IntN(len(marks))]
		}
		password, parts = password+part, append(parts, part)
	}
	return password, parts
}

// eachPassword lets output use the URL for a number of passwords in each form, all at the same time.
func eachPassword(t *testing.T, draws int, output func(url string) string) {
	t.Setenv("AWS_ACCESS_KEY_ID", "dummy")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "dummy")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	r := testseed.New(t.Name())
	for range draws {
		var calls sync.WaitGroup
		for _, form := range forms {
			password, parts := drawPassword(r)
			calls.Go(func() {
				url := fmt.Sprintf(form, password)
				text := strings.ToLower(output(url))
				for _, part := range parts {
					if strings.Contains(text, part) {
						t.Errorf("%s shows %s in: %s", url, part, text)
					}
				}
			})
		}
		calls.Wait()
	}
}

func TestConnectShowsNoPartOfAPassword(t *testing.T) {
	defer func(resolver *net.Resolver) { net.DefaultResolver = resolver }(net.DefaultResolver)
	withoutNames()
	eachPassword(t, 300, func(url string) string {
		var log testlog.Buffer
		withoutTime := func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Value.Kind() == slog.KindDuration { // digits match by chance
				return slog.Attr{}
			}
			return a
		}
		logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: withoutTime}))
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
		defer cancel()
		_, err := simba.Connect(ctx, url, simba.WithLogger(logger), simba.WithMigration(), simba.WithAwaitStore())
		if err == nil {
			t.Errorf("%s: got no error", url)
		}
		return fmt.Sprintln(err) + log.String()
	})
}

func TestDoctorShowsNoPartOfAPassword(t *testing.T) {
	testtier.Long(t)
	eachPassword(t, 3, func(url string) string {
		cmd := exec.Command(os.Args[0], "doctor")
		cmd.Env = append(os.Environ(), asCommand+"=1", withoutNamesVariable+"=1", "SIMBA_STORE="+url)
		out, err := cmd.CombinedOutput()
		if err == nil || len(out) == 0 {
			t.Errorf("%s: got %v and %q, want a problem", url, err, out)
		}
		return string(out)
	})
}
