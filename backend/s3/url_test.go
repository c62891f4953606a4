package s3

import (
	"errors"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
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
