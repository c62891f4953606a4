package postgres

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

func TestPgxLosesNoCertificate(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := x509.MarshalPKCS8PrivateKey(private)
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	key := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
	dir := t.TempDir()
	parse := func(mode, cas, chain, key string) (*pgx.ConnConfig, error) {
		text := "postgres://db/shop?search_path=shop&sslmode=" + mode
		for name, content := range map[string]string{"sslrootcert": cas, "sslcert": chain, "sslkey": key} {
			path := filepath.Join(dir, name+".pem")
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			text += "&" + name + "=" + url.PathEscape(path)
		}
		return parseWithFiles(text, pgx.ParseConfig)
	}

	config, err := parse("verify-full", "  "+cert, cert+cert, key)
	if err != nil {
		t.Fatalf("an indented CA: %v", err)
	}
	if _, err := parse("verify-full", cert, cert+"\ufeff"+cert, key); err == nil || !strings.Contains(err.Error(), "sslcert.pem") {
		t.Errorf("a chain of which pgx would skip a part: got %v", err)
	}
	clear(config.RuntimeParams)
	if got := ignoredSchema(config, Options{}); got != "shop" {
		t.Errorf("after the removal of the copy, the search path is %q", got)
	}
	for file, texts := range map[string][3]string{
		"sslrootcert.pem": {cert + cert[:100], cert, key},
		"sslcert.pem":     {cert, cert + cert[:100], key},
		"sslkey.pem":      {cert, cert, "\ufeff" + key},
	} {
		if _, err := parse("verify-full", texts[0], texts[1], texts[2]); err == nil || !strings.Contains(err.Error(), file) {
			t.Errorf("got %v, want an error that names %s", err, file)
		}
	}
	if _, err := parse("disable", cert+cert[:100], "", ""); err != nil {
		t.Errorf("files without a use: %v", err)
	}
}
