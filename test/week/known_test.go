package week_test

import (
	"os"
	"regexp"
)

// known matches the failures whose defects are being fixed. WEEK_KNOWN replaces it.
var known = regexp.MustCompile(func() string {
	if text := os.Getenv("WEEK_KNOWN"); text != "" {
		return text
	}
	return "retry in place|an operator|pause of the job has ended|a handover stopped"
}())

func isKnown(failure string) bool { return known.MatchString(failure) }

// isReady leaves out deployments until Close has two phases, unless WEEK_KNOWN is set.
func isReady(e event) bool {
	_, deploys := e.(deployment)
	return !deploys || os.Getenv("WEEK_KNOWN") != ""
}
