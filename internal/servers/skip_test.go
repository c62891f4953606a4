package servers

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReasonsToSkip(t *testing.T) {
	_, missing := serverSpec{program: "no-such-server", aliases: []string{"/no/such/*"}, pkg: "the-package"}.find()
	for name, c := range map[string]struct {
		err             error
		ci              string
		skipped, listed bool
	}{
		"short":         {errShort, "true", true, false},
		"missing":       {missing, "", true, true},
		"missing in CI": {missing, "true", false, false},
		"broken":        {errors.New("the server has ended"), "", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			list := filepath.Join(t.TempDir(), "skipped")
			t.Setenv("CI", c.ci)
			t.Setenv(skippedVariable, list)
			if err := excuse("TestX", c.err); (err == nil) != c.skipped {
				t.Errorf("got %v, want a skip: %t", err, c.skipped)
			}
			text, _ := os.ReadFile(list)
			if strings.HasSuffix(string(text), "apt-get install the-package\tTestX\n") != c.listed {
				t.Errorf("the list is %q, want the test in it: %t", text, c.listed)
			}
		})
	}
}

// A run on a chosen version must not fall back to the version in PATH.
func TestChosenPackageIsMissing(t *testing.T) {
	t.Setenv(cacheVariable, t.TempDir())
	t.Setenv(PackagesVariable, "golang=0.1")
	if path, err := (serverSpec{program: "go"}).find(); !errors.Is(err, ErrMissing) {
		t.Errorf("got %q, %v", path, err)
	}
}
