package drivertest

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// The passwords before and after a rotation.
const FirstPassword, SecondPassword = "first-word", "second&word@"

// PasswordFile creates a file with [FirstPassword]. It returns the parameter for a URL, and a
// function that writes [SecondPassword].
func PasswordFile(t *testing.T) (parameter string, rotate func()) {
	path := filepath.Join(t.TempDir(), "password")
	write := func(password string) {
		if err := os.WriteFile(path, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(FirstPassword)
	return "password_file=" + url.PathEscape(path), func() { write(SecondPassword) }
}

// checkLogins opens and migrates a store with its password_file, and with that password in the URL.
// Either way, the driver's URL has only a stand-in.
func checkLogins(t *testing.T, withFile string) {
	scheme, err := registry.Lookup(withFile)
	if err != nil {
		t.Fatal(err)
	}
	withPassword, _, err := passwordfile.Resolve(scheme.Names[0], withFile)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{withFile, withPassword} {
		store, err := registry.Open(Context(t), address)
		if err == nil {
			_, err = registry.Migrate(Context(t), address, backend.MigrateOptions{DryRun: true})
			err = errors.Join(err, store.Close())
		}
		if err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}

// CheckRotation checks that an open store follows its password_file. address ends with ? or &.
// change makes the server demand [SecondPassword] instead of [FirstPassword], and ends all logins.
func CheckRotation(t *testing.T, address string, change func()) {
	parameter, rotate := PasswordFile(t)
	checkLogins(t, address+parameter)
	store, err := registry.Open(Context(t), address+parameter)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	driver := store.(backend.Driver)
	works := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		grant, err := driver.Open(ctx, time.Minute, "")
		if err == nil {
			_, err = driver.Renew(ctx, grant.Session, 0, false)
		}
		if err == nil {
			_, err = driver.Inspect(ctx, nil)
		}
		return err == nil
	}
	Eventually(t, "the store works with the first password", works)
	session := NewClient(t, driver).OpenSession(time.Minute)
	change()
	if works() {
		t.Fatal("the server still accepts the first password")
	}
	rotate()
	Eventually(t, "the store works with the second password", works)
	Eventually(t, "the session from before the rotation continues", func() bool {
		_, renewed := driver.Renew(Context(t), session, 0, false)
		_, acquired := driver.Acquire(Context(t), session, []string{"name"}, backend.Each)
		return renewed == nil && acquired == nil
	})
	Eventually(t, "the store can read what that session has written", works)
}
