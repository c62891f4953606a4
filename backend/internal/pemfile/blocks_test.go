package pemfile

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func newPair(t *testing.T) (cert, key string) {
	public, private, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := x509.MarshalPKCS8PrivateKey(private)
	return encode("CERTIFICATE", der), encode("PRIVATE KEY", secret)
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func save(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDamagedBlockIsAnErrorThatNamesTheFile(t *testing.T) {
	cert, key := newPair(t)
	_, body, _ := strings.Cut(cert, "\n")
	for name, bad := range map[string]string{
		"cut off":        cert[:100] + "\n",
		"no first line":  body,
		"one line":       strings.ReplaceAll(cert, "\n", " ") + "\n",
		"escaped lines":  strings.ReplaceAll(cert, "\n", `\n`) + "\n",
		"quoted in mail": "> " + strings.ReplaceAll(cert, "\n", "\n> ") + "\n",
		"long dashes":    strings.ReplaceAll(cert, "-----", "\u2014\u2013"),
		"not Base64":     strings.Replace(cert, "\n", "\n!", 1),
		"UTF-16":         strings.Join(strings.Split(cert, ""), "\x00") + "\n",
	} {
		for _, text := range []string{cert + bad, bad + cert, cert + bad + cert} {
			path := save(t, text)
			_, asCAs := CAs(path)
			_, asChain := KeyPair(path, save(t, key))
			keyFile := save(t, key+bad)
			_, asKey := KeyPair(save(t, cert), keyFile)
			for err, file := range map[error]string{asCAs: path, asChain: path, asKey: keyFile} {
				if err == nil || !strings.Contains(err.Error(), file) {
					t.Errorf("%s: got %v, want an error that names %s", name, err, file)
				}
			}
		}
	}
	path := save(t, cert+encode("CERTIFICATE", []byte("short")))
	if _, err := CAs(path); err == nil || !strings.Contains(err.Error(), path+": PEM block 2") {
		t.Errorf("an invalid certificate: got %v", err)
	}
	other, _ := newPair(t)
	path = save(t, other)
	if _, err := KeyPair(path, save(t, key)); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a different key: got %v", err)
	}
}

func TestBlockWithoutAUseCausesOneWarning(t *testing.T) {
	var logged bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	cert, key := newPair(t)
	_, otherKey := newPair(t)
	for _, c := range []struct {
		name, certs, keys string
		warnings          int
	}{
		{"comments", "# CA\n" + cert + "#" + strings.ReplaceAll(cert, "\n", "\n#") + "\nsubject=x\n", key, 0},
		{"CRLF", strings.ReplaceAll(cert+cert, "\n", "\r\n"), key, 0},
		{"combined", cert + key, cert + key, 0},
		{"parameters of the key", cert, encode("EC PARAMETERS", []byte("curve")) + key, 0},
		{"revocations", cert + encode("X509 CRL", []byte("list")), key, 1},
		{"second key", cert, key + otherKey, 1},
	} {
		logged.Reset()
		certFile, keyFile := save(t, c.certs), save(t, c.keys)
		for range 2 {
			if _, err := KeyPair(certFile, keyFile); err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
		}
		if got := strings.Count(logged.String(), "file.pem"); got != c.warnings {
			t.Errorf("%s: got %q, want %d warnings", c.name, &logged, c.warnings)
		}
	}
}
