package simbatest

import (
	"errors"
	"fmt"

	"pgregory.net/rapid"
)

// search runs rapid's cases.
type search struct {
	passed map[string]bool // by plan, from the first failure on
}

// run runs a plan. While rapid shrinks, it draws the same plans again and again. One that has only
// ever passed does not run again, which at worst leaves the failing case larger.
func (s *search) run(spec Spec, p plan, env environment) *story {
	shrinking := len(s.passed) > 0
	key := fmt.Sprint(p)
	passed, known := s.passed[key]
	if passed {
		return &story{}
	}
	result := runTrial(spec, p, env)
	if result.discard != nil {
		return result
	}
	if failed := result.failure != ""; failed || shrinking && !known && result.again == nil {
		s.passed[key] = !failed
	}
	return result
}

// orErrorf returns a property that also fails after a call of rt.Errorf. always may be nil.
func orErrorf(rt *rapid.T, always func() error) func() error {
	return func() (err error) {
		if always != nil {
			err = always()
		}
		if err == nil && rt.Failed() {
			err = errors.New("the test has reported an error")
		}
		return err
	}
}
