// Package testtier lets a test declare when it runs. A test without a declaration is quick: it needs
// only Go, and runs in plain go test and in make test.
//
// The command tools/testrun looks for [Core], [Alone], [Race] and [NoRace] in the source, so these calls
// must be statements of the test function itself. [Long] also works in helpers and subtests.
package testtier

import (
	"errors"
	"flag"
	"testing"
)

// ErrLong is the reason for which a long test is skipped.
var ErrLong = errors.New("a long test: it runs in make test-all, or if -run selects it")

// RunsLong reports whether long tests run. They do if -run or -bench selects tests, as in
// go test -run . ./backend/redis, but never with -short. Outside a test, the result is true.
func RunsLong() bool {
	if !testing.Testing() || !flag.Parsed() {
		return true
	}
	return !testing.Short() && (isSet("test.run") || isSet("test.bench"))
}

func isSet(name string) bool { return flag.Lookup(name).Value.String() != "" }

// Long declares a test that is slow or needs more than Go. It skips the test unless [RunsLong].
// A test that starts a server with package servers is long without this call.
func Long(tb testing.TB) {
	tb.Helper()
	if !RunsLong() {
		tb.Skip(ErrLong)
	}
}

// Core declares a long test that make test runs too.
func Core(tb testing.TB) {
	tb.Helper()
	Long(tb)
}

// Alone declares a long test with a bound in real time that busy processors would break. It runs
// while no other test does.
func Alone(tb testing.TB) {
	tb.Helper()
	Long(tb)
}

// Race asks for the race detector in a package that is too slow to run all its tests with it. For a
// [Core] test, it asks CI for a second run with the detector.
func Race(testing.TB) {}

// NoRace runs a test without the race detector, in a package that has it. It is for a slow test that
// only computes, or whose goroutines share nothing that cheaper tests do not cover.
func NoRace(testing.TB) {}
