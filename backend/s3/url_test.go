package s3

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

func FuzzURL(f *testing.F) {
	f.Add("bucket/a/b?region=r&endpoint=https://127.0.0.1&max_lease=1m")
	f.Add("bucket?" + strings.Repeat("x", 3000))
	f.Fuzz(func(t *testing.T, rest string) {
		options, _, err := parseURL("s3://" + rest)
		if err != nil && (!errors.Is(err, backend.ErrURL) || len(err.Error()) > 1000) || err == nil && options.MaxLease < 0 {
			t.Errorf("got %+v, %v", options, err)
		}
	})
}

func TestErrorsHideUnescapedPasswords(t *testing.T) {
	parse := func(url string) error {
		_, _, err := parseURL(url)
		return err
	}
	drivertest.CheckUnescapedPasswords(t, parse,
		"s3://key:PASSWORD@bucket/app", "s3://bucket/app?endpoint=https://key:PASSWORD@db")
}

func TestPortOutOfRange(t *testing.T) {
	if _, _, err := parseURL("s3://bucket?endpoint=http://127.0.0.1:99999"); !errors.Is(err, ErrURL) {
		t.Errorf("got the error %v, want ErrURL", err)
	}
}
