package kubernetes

import (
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
