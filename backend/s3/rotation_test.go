package s3_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/s3"
)

func writeFile(t *testing.T, file string, content []byte) {
	t.Helper()
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRotatedKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	var valid atomic.Value
	rotate := func(key string) {
		valid.Store(key)
		writeFile(t, file, []byte("[default]\naws_access_key_id="+key+"\naws_secret_access_key=dummy\n"))
	}
	rotate("first")
	store := openStore(t, serve(t, newServer(), func(w http.ResponseWriter, r *http.Request) bool {
		refused := !strings.Contains(r.Header.Get("Authorization"), "Credential="+valid.Load().(string)+"/")
		if refused {
			writeError(w, http.StatusForbidden, "InvalidAccessKeyId")
		}
		return refused
	}))
	rotate("the-second")
	for _, when := range []string{"after the rotation", "while the file is empty"} {
		if _, err := store.Inspect(drivertest.Context(t), nil); err != nil {
			t.Errorf("%s: %v", when, err)
		}
		writeFile(t, file, nil)
	}
}

// The file gets the server's CA only after the client has read it.
func TestRotatedCA(t *testing.T) {
	server := httptest.NewUnstartedServer(newServer())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	other, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("AWS_CA_BUNDLE", file)
	writeFile(t, file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other}))
	client, options, err := s3.ClientOf(t.Context(), "s3://test?endpoint="+server.URL)
	if err != nil {
		t.Fatal(err)
	}
	rotated := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	writeFile(t, file, append([]byte("\ufeff"), rotated...)) // as some editors save it
	drivertest.Eventually(t, "the store opens", func() bool {
		store, err := s3.New(t.Context(), client, options)
		return err == nil && store.Close() == nil
	})
}
