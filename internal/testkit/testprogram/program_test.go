package testprogram

import (
	"errors"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestReasonsToSkip(t *testing.T) {
	_, missing := Find("no-such-server", "")
	for name, c := range map[string]struct {
		err     error
		ci      string
		skipped bool
	}{
		"short":         {testtier.ErrLong, "true", true},
		"missing":       {missing, "", true},
		"missing in CI": {missing, "true", false},
		"broken":        {errors.New("the server has ended"), "", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("CI", c.ci)
			if got := Skips(c.err); got != c.skipped {
				t.Errorf("%v skips the test: %t", c.err, got)
			}
		})
	}
}

// A run on a chosen version must not fall back to the version in PATH.
func TestChosenPackageIsMissing(t *testing.T) {
	t.Setenv(cacheVariable, t.TempDir())
	t.Setenv(PackagesVariable, "golang=0.1")
	if path, err := Find("go", ""); !errors.Is(err, ErrMissing) {
		t.Errorf("got %q, %v", path, err)
	}
}
