package nats

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"unicode/utf16"

	"github.com/nats-io/nats.go"
)

func TestEncodingsOfCredentials(t *testing.T) {
	const seed = "SUAMK2FG4MI6UE3ACF3FK3OIQBCEIEZV7NSWFFEW63UXMRLFM2XLAXK4GY"
	const text = "\ufeff-----BEGIN NATS USER JWT-----\r\na.b.c\r\n------END NATS USER JWT------\r\n\r\n" +
		"-----BEGIN USER NKEY SEED-----\r\n" + seed + "\r\n------END USER NKEY SEED------\r\n"
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	path := filepath.Join(t.TempDir(), "user.creds")
	save := func(content []byte) {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save([]byte("an earlier token"))
	_, connect, _, err := parseURL("nats://127.0.0.1?creds=" + path)
	if err != nil {
		t.Fatal(err)
	}
	var options nats.Options
	for _, option := range connect {
		if err := option(&options); err != nil {
			t.Fatal(err)
		}
	}
	for name, content := range map[string][]byte{"UTF-8": []byte(text), "UTF-16": wide} {
		save(content)
		if token, err := options.UserJWT(); token != "a.b.c" || err != nil {
			t.Errorf("%s: got the token %.20q, %v", name, token, err)
		}
		if signature, err := options.SignatureCB([]byte("nonce")); len(signature) == 0 || err != nil {
			t.Errorf("%s: got the signature %x, %v", name, signature, err)
		}
	}
}
