package servers

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

// ErrMissing means that a program is not installed.
var ErrMissing = errors.New("the program is not installed")

var errShort = errors.New("-short leaves out the tests that need a server")

// skippedVariable names a file that gets a line for each test that is skipped because of a missing
// program: the reason, a tab, and the name of the test.
const skippedVariable = "SIMBA_TEST_SKIPPED"

func short() bool { return testing.Testing() && flag.Parsed() && testing.Short() }

// Check ends the test if err, the result of starting a server, is not nil. It skips the test under
// -short, and if err matches [ErrMissing] unless CI is "true". Otherwise the test fails.
func Check(tb testing.TB, err error) {
	tb.Helper()
	if err == nil {
		return
	}
	if failure := excuse(tb.Name(), err); failure != nil {
		tb.Fatal(failure)
	}
	tb.Skip(err)
}

// SkipIfShort skips the test under -short. It is for servers that this package does not start.
func SkipIfShort(tb testing.TB) {
	tb.Helper()
	if short() {
		tb.Skip(errShort)
	}
}

// SkipExamplesWithout leaves out the examples of a package if [Check] would skip a test that needs
// the server. TestMain calls it, because an example cannot skip itself.
func SkipExamplesWithout(server *Shared) {
	flag.Parse()
	if _, err := server.Get(); err == nil || excuse("examples", err) != nil {
		return
	}
	pattern := "^Example"
	if others := flag.Lookup("test.skip").Value.String(); others != "" {
		pattern += "|" + others
	}
	flag.Set("test.skip", pattern)
}

// excuse returns nil if err is a reason to skip the test, and records a missing program.
func excuse(test string, err error) error {
	switch {
	case errors.Is(err, errShort):
		return nil
	case !errors.Is(err, ErrMissing) || os.Getenv("CI") == "true":
		return err
	case os.Getenv(skippedVariable) == "":
		return nil
	}
	reason, _, _ := strings.Cut(err.Error(), "\n") // a cluster repeats it for each member
	list, err := os.OpenFile(os.Getenv(skippedVariable), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(list, "%s\t%s\n", reason, test)
	return errors.Join(err, list.Close())
}
