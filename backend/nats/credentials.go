package nats

import (
	"github.com/nats-io/nats.go"

	"github.com/simba-go/simba/backend/internal/pemfile"
)

// userCredentials is like [nats.UserCredentials], for a file as editors and shells save it. Each
// login reads the file again.
func userCredentials(path string) nats.Option {
	read := func() (login nats.Options, err error) {
		file, err := pemfile.Read(path)
		if err == nil {
			err = nats.UserCredentialBytes(file.Text)(&login)
		}
		return login, err
	}
	token := func() (string, error) {
		login, err := read()
		if err != nil {
			return "", err
		}
		return login.UserJWT()
	}
	sign := func(nonce []byte) ([]byte, error) {
		login, err := read()
		if err != nil {
			return nil, err
		}
		return login.SignatureCB(nonce)
	}
	return nats.UserJWT(token, sign)
}
