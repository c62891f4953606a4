package servers

import (
	"flag"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// Check ends the test if err, the result of starting a server, is not nil. It skips the test if long
// tests do not run, or if the program is missing and CI is not "true". Otherwise the test fails.
func Check(tb testing.TB, err error) {
	tb.Helper()
	testprogram.Check(tb, err)
}

// SkipExamplesWithout leaves out the examples of a package if [Check] would skip a test that needs
// the server. TestMain calls it, because an example cannot skip itself.
func SkipExamplesWithout(server *Shared) {
	flag.Parse()
	if _, err := server.Get(); !testprogram.Skips(err) {
		return
	}
	pattern := "^Example"
	if others := flag.Lookup("test.skip").Value.String(); others != "" {
		pattern += "|" + others
	}
	flag.Set("test.skip", pattern)
}
