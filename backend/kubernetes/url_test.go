package kubernetes

import (
	"errors"
	"testing"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, err := parseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"kubernetes://app:PASSWORD@db", "kubernetes:app?server=https://app:PASSWORD@db")
}

func TestPortOutOfRange(t *testing.T) {
	if _, err := Open(t.Context(), "kubernetes:app?server=http://127.0.0.1:99999"); !errors.Is(err, ErrURL) {
		t.Errorf("got the error %v, want ErrURL", err)
	}
}
