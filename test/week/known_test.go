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
	return `it was removed|exports.. is overdue`
}())

func isKnown(failure string) bool { return known.MatchString(failure) }
