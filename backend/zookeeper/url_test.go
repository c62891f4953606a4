package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestURLs(t *testing.T) {
	for _, c := range []struct {
		url, servers, namespace, user, password string
	}{
		{url: "zookeeper://h", servers: "h:2181", namespace: "/simba"},
		{url: "zookeeper://h/", servers: "h:2181", namespace: "/simba"},
		{url: "zookeeper://h1:2181,h2,10.0.0.1:99/ns", servers: "h1:2181 h2:2181 10.0.0.1:99", namespace: "/ns"},
		{url: "zookeeper://[::1]:5,[fe80::1],::2/a/b.c?tls=false", servers: "[::1]:5 [fe80::1]:2181 [::2]:2181", namespace: "/a/b.c"},
		{url: "zookeeper://u:p%40s%3As%2F@h/ns", servers: "h:2181", namespace: "/ns", user: "u", password: "p@s:s/"},
		{url: "zookeeper://u:p%2C%40ss@h1,h2?tls=0", servers: "h1:2181 h2:2181", namespace: "/simba", user: "u", password: "p,@ss"},
	} {
		servers, options, err := parseURL(c.url)
		if err != nil {
			t.Errorf("%s: %v", c.url, err)
			continue
		}
		s, err := newStore(servers, options)
		if err != nil {
			t.Errorf("%s: %v", c.url, err)
			continue
		}
		s.Close()
		if strings.Join(s.servers, " ") != c.servers || s.tree.root != c.namespace {
			t.Errorf("%s: %v %s", c.url, s.servers, s.tree.root)
		}
		if options.User != c.user || options.Password != c.password || options.TLS != nil {
			t.Errorf("%s: %+v", c.url, options)
		}
	}
}

func TestInvalidURLs(t *testing.T) {
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const secret = "s3cret"
	for url, want := range map[string]string{
		"redis://h":                            "must begin with zookeeper://",
		"":                                     "must begin with zookeeper://",
		"zk://h/ns":                            "must begin with zookeeper://",
		"h:2181/ns":                            "must begin with zookeeper://",
		"zookeeper:h":                          "must begin with zookeeper://",
		"zookeeper:h:2181/ns":                  "want zookeeper://HOST:2181",
		"zookeeper:/h:2181/ns":                 "want zookeeper://HOST:2181",
		"zookeeper:u:" + secret + "@h:2181/ns": "want zookeeper://HOST:2181",
		"zookeeper://h1,/ns":                   "invalid server 2 of 2",
		"zookeeper://,h1/ns":                   "invalid server 1 of 2",
		"zookeeper://:2181/ns":                 "invalid server 1 of 1",
		"zookeeper://[]:2181/ns":               "invalid server 1 of 1",
		"zookeeper://[]/ns":                    "invalid server 1 of 1",
		"zookeeper://h1:2181:2182/ns":          "invalid server 1 of 1",
		"zookeeper://h1;h2/ns":                 "invalid server 1 of 1",
		"zookeeper://h1 h2/ns":                 "invalid server 1 of 1",
		"zookeeper://h#ns":                     "invalid server 1 of 1",
		"zookeeper://u:" + secret:              "invalid server 1 of 1",
		"zookeeper://u:" + secret + ":x/ns":    "invalid server 1 of 1",
		"zookeeper://u:" + secret + "@/ns":     "no server",
		"zookeeper://h1:2181/apps@h2":          "in front of all servers",
		"zookeeper://u:" + secret + "@h1,u:" + secret + "@h2/ns":       "in front of all servers",
		"zookeeper://u:" + secret + "@ss@h":                            "write @ as %40",
		"zookeeper://u:" + secret + "/ss@h":                            "/ as %2F",
		"zookeeper://":                                                 "no server",
		"zookeeper:///ns":                                              "no server",
		"zookeeper://h1,,h2/ns":                                        "invalid server 2 of 3",
		"zookeeper://h:0/ns":                                           "invalid server 1 of 1",
		"zookeeper://h:x/ns":                                           "invalid server 1 of 1",
		"zookeeper://h:99999/ns":                                       "invalid server 1 of 1",
		"zookeeper://h/a//b":                                           "it is empty",
		"zookeeper://h/a/":                                             "it is empty",
		"zookeeper://h/a/../b":                                         "it means a folder",
		"zookeeper://h/a b":                                            "contains ' '",
		"zookeeper://h/zookeeper/quota":                                "reserved for the servers",
		"zookeeper://h/" + strings.Repeat("n", 128):                    "want at most 128",
		"zookeeper://h?color=red":                                      `unknown parameter "color"`,
		"zookeeper://h?tls=true&tls=true":                              `"tls" appears twice`,
		"zookeeper://h?tls=perhaps":                                    "true or false",
		"zookeeper://h?ca=/x":                                          "need tls=true",
		"zookeeper://h?tls=true&ca=/no/such":                           "no such file",
		"zookeeper://h?tls=true&ca=" + empty:                           "contains no PEM certificate",
		"zookeeper://h?tls=true&cert=/no/such":                         "the parameters cert and key",
		"zookeeper://h?%zz":                                            "invalid parameters",
		"zookeeper://u@h":                                              "a user needs a password",
		"zookeeper://:" + secret + "@h":                                "a user needs a password",
		"zookeeper://u:" + secret + "%@h":                              "two hexadecimal digits",
		"zookeeper://" + strings.Repeat("u", 65) + ":" + secret + "@h": "want at most 64",
		"zookeeper://u:1?" + secret + "@h/ns":                          "must be escaped",
		"zookeeper://u:1?tls=" + secret + "@h/ns":                      "must be escaped",
		"zookeeper://u%3A:" + secret + "@h":                            "want no colon",
	} {
		s, err := Open(context.Background(), url)
		if err == nil {
			s.Close()
		}
		if !errors.Is(err, ErrURL) || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "simba: zookeeper: ") {
			t.Errorf("%s: got %v, want %q", url, err, want)
		}
		if err != nil && strings.Contains(err.Error(), secret) {
			t.Errorf("the error contains the password: %v", err)
		}
	}
	if _, err := New(context.Background(), nil, Options{}); !errors.Is(err, ErrURL) {
		t.Errorf("without servers: %v", err)
	}
	if _, err := New(context.Background(), []string{"h"}, Options{Namespace: "ns"}); !errors.Is(err, ErrURL) {
		t.Errorf("a namespace without a slash: %v", err)
	}
}

// With a user, only that user can access the nodes. Neither errors nor a printed store contain the password.
func TestAccessControl(t *testing.T) {
	t.Parallel()
	address := sharedServer.For(t).Addr
	namespace := newNamespace()
	const password = "s3cr:t/@"
	url := fmt.Sprintf("zookeeper://billing:s3cr%%3At%%2F%%40@%s%s/deep", address, namespace)
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	opened, err := Open(ctx, url)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	s := &store{opened, drivertest.NewClient(t, opened)}
	session := s.OpenSession(waitLimit)
	if err := s.MigrateNew(ctx); err != nil {
		t.Fatal(err)
	}
	s.MustAcquire(session, "a")
	s.MustRenew(session)
	if text := fmt.Sprintf("%+v %#v", opened, opened); strings.Contains(text, password) || strings.Contains(text, fmt.Sprintf("%#v", []byte(password))) {
		t.Errorf("the printed store contains the password: %s", text)
	}
	c := s.rawClient()
	if err := c.AddAuth("digest", []byte("billing:"+password)); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{s.tree.root, s.tree.leases(), s.tree.sessions(), s.tree.session(session), s.tree.lease("a"), s.entryPath("a", session)} {
		list, _, err := c.GetACL(node)
		if err != nil || len(list) != 1 || list[0].Scheme != "digest" || !strings.HasPrefix(list[0].ID, "billing:") {
			t.Errorf("the access control list of %s is %v, %v", node, list, err)
		}
	}
	for _, options := range []Options{
		{Namespace: namespace + "/deep"},
		{Namespace: namespace + "/deep", User: "billing", Password: "wrong"},
		{Namespace: namespace + "/deep/below"},
	} {
		other, err := New(ctx, s.servers, options)
		if err == nil {
			other.Close()
		}
		if !errors.Is(err, ErrPermission) {
			t.Errorf("%+v: got %v", options, err)
		}
	}
	// After a lost connection, the client authenticates again.
	sess := s.sessions[session]
	conn, err := sess.client.waitConn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if leases := s.MustRenew(session).Leases; !slices.ContainsFunc(leases, func(l backend.Lease) bool { return l.Name == "a" }) {
		t.Errorf("the session holds %v", leases)
	}
	s.MustAcquire(session, "b")
}

// If no server answers, the error names the servers and the reason.
func TestNoServerAnswers(t *testing.T) {
	var err error
	drivertest.Eventually(t, "New has tried a server", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit/200)
		defer cancel()
		if _, err = New(ctx, []string{"127.0.0.1:1", "127.0.0.1:2"}, Options{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v", err)
		}
		return errors.Is(err, ErrConnection)
	})
	for _, want := range []string{"simba: zookeeper: 127.0.0.1:1,127.0.0.1:2/simba: ", "not done", "connection refused"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error does not contain %q: %v", want, err)
		}
	}
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, _, err := parseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"zookeeper://app:PASSWORD@a:2181,b/app")
}
