// Package badinput tests a recipe with an input that always fails, and with one that hangs.
package badinput

import (
	"errors"
	"testing"
	"testing/synctest"
)

// Test runs test in virtual time, in the subtests "fails" and "hangs". The work calls bad for its bad
// input. That call returns an error: immediately, or only after test has returned.
func Test(t *testing.T, test func(t *testing.T, bad func() error)) {
	for _, kind := range []string{"fails", "hangs"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ended := make(chan struct{})
				defer close(ended)
				test(t, func() error {
					if kind == "hangs" {
						<-ended
					}
					return errors.New("bad input")
				})
			})
		})
	}
}
