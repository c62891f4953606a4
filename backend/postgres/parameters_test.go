package postgres

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// providerParameters says for parameters of providers and ORMs whether ParseURL accepts them. All
// demand encryption.
var providerParameters = map[string]bool{
	"sslmode=require&channel_binding=require":                         true,
	"sslmode=require&pgbouncer=true&connection_limit=1&schema=public": true,
	"sslmode=require&supa=base-pooler.x":                              true,
	"sslmode=verify-full&serverVersion=16&charset=utf8":               true,
	"ssl=true&currentSchema=app&keepalives=1&gssencmode=disable":      true,

	"sslmode=require&binary_parameters=yes&disable_prepared_binary_result=yes":  true,
	"sslmode=require&prefer_simple_protocol=true&statement_cache_mode=describe": true,
	"sslmode=require&ApplicationName=shop&reWriteBatchedInserts=true":           true,
	"sslmode=require&targetServerType=primary&stringtype=unspecified":           true,

	"sslmode=no-verify": false, "sslMode=require": false, "ssl-mode=REQUIRED": false, "ssl=1": false, "ssl=require": false,
	"sslaccept=strict": false, "requiressl=1": false, "tls=true": false, "gssencmode=require": false,
	"schema=public?sslmode=require": false, "binary_parameters=yes?sslmode=require": false,
	"sslinline=true": false, "sslfactory=Custom": false, "channelBinding=require": false,
}

func TestProviderURLs(t *testing.T) {
	for parameters, accepted := range providerParameters {
		config, _, err := ParseURL("postgres://app@127.0.0.1/shop?" + parameters)
		switch {
		case accepted != (err == nil):
			t.Errorf("%s: got the error %v", parameters, err)
		case err != nil && (!errors.Is(err, backend.ErrURL) || !contains(err, "sslmode=verify-full") && !strings.Contains(parameters, "?")):
			t.Errorf("%s: got %v, want ErrURL with the spelling that works", parameters, err)
		case err == nil && (config.ConnConfig.TLSConfig == nil || len(config.ConnConfig.Fallbacks)+len(config.ConnConfig.RuntimeParams) > 0):
			t.Errorf("%s: TLS is optional, or the server gets the settings %v", parameters, config.ConnConfig.RuntimeParams)
		}
	}
}

func TestTLSAfterWrongSeparator(t *testing.T) {
	for _, rest := range []string{"/shop&sslmode=require", "/shop;ssl=true", "/shop#sslmode=require", "&sslmode=require"} {
		if _, _, err := ParseURL("postgres://app@127.0.0.1" + rest); !errors.Is(err, backend.ErrURL) || !contains(err, "must follow a ?") {
			t.Errorf("%s: got the error %v", rest, err)
		}
	}
}

// The server refuses a parameter of a client that Simba does not know.
func TestUnknownParameter(t *testing.T) {
	_, err := Open(drivertest.Context(t), server.For(t).URL+"&socketFactory=Tunnel")
	if !errors.Is(err, backend.ErrURL) || !contains(err, "socketFactory") || !contains(err, "remove it") {
		t.Errorf("got the error %v, want ErrURL with the cause and the remedy", err)
	}
}

func TestSettingsOfTheServerAreKept(t *testing.T) {
	var names []string
	row := connect(t, server.For(t)).QueryRow(drivertest.Context(t), "SELECT array_agg(name) FROM pg_settings")
	if err := row.Scan(&names); err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, "options", "replication", "role") {
		if driverParameters.Has(name) {
			t.Errorf("%s is ignored", name)
		}
	}
	if i := slices.IndexFunc(driverParameters, sqlstore.AboutTLS); i >= 0 {
		t.Errorf("%s is ignored", driverParameters[i])
	}
}

func FuzzParseURL(f *testing.F) {
	for parameters := range providerParameters {
		f.Add("127.0.0.1/shop?" + parameters)
	}
	f.Add("[::1]:1,127.0.0.1/shop?simba_schema=a&simba_direct=host%3D127.0.0.1")
	f.Add("127.0.0.1/shop?simba_schema=" + strings.Repeat("x", 2000))
	f.Fuzz(func(t *testing.T, rest string) {
		const password = "Tq7-made-up"
		config, _, err := ParseURL("postgres://app:" + password + "@" + rest)
		if err != nil {
			if !errors.Is(err, backend.ErrURL) || len([]rune(err.Error())) > 600 || contains(err, password) && !strings.Contains(rest, password) {
				t.Fatalf("got %v, want a short ErrURL without the password", err)
			}
			return
		}
		for name := range config.ConnConfig.RuntimeParams {
			if sqlstore.Fold(name) == "sslmode" {
				t.Errorf("%s would be sent to the server", name)
			}
		}
	})
}
