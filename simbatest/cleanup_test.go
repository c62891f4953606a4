package simbatest

import (
	"context"
	"testing"

	"pgregory.net/rapid"
)

// Libraries of mocks check their expectations in a cleanup.
func TestErrorInACleanupFailsTheCheck(t *testing.T) {
	setRapid(t, "nofailfile", true)
	setRapid(t, "checks", 5)
	for _, fails := range []bool{false, true} {
		r := checkWithBudget(t, func(rt *rapid.T) Spec {
			rt.Cleanup(func() {
				if fails {
					rt.Errorf("a call is missing")
				}
			})
			return Spec{
				Start:  func(_ context.Context, p *Process) error { return p.Effect("call", func() error { return nil }) },
				Always: func() error { return nil },
			}
		}, budgetOr(4))
		if r.Failed() != fails || r.fatal != nil {
			t.Errorf("with a failing cleanup: %v, the verdict is %q and %v", fails, r.verdict, r.fatal)
		}
	}
}
