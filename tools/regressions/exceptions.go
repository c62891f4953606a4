package main

import (
	"fmt"
	"regexp"
	"strings"
)

// exceptions has the deliberate changes since the last release.
var exceptions = []exception{
	// A standby doubts a tick that has run since its last read, until the next one succeeds.
	{
		entry: "A job continues after its store has come back empty",
		score: "minutes of attention for a healthy job", with: "Kind:empty restart", plus: 10,
	},
	// With retries, it repeats that tick, in each partition of a group.
	{
		entry: "A job continues after its store has come back empty",
		score: "ticks and keys with two runs", with: "Option:Reliable.*Kind:empty restart", plus: 4,
	},
	// Until the session has ended, each of three callers asks a silent store twice, and waits for 5 s.
	{entry: "Limiters in an outage", score: "seconds that requests wait", with: "Call:Allow.*Fault:hangs", plus: 30},
}

// exception lets one score grow by a part of its old value, and by a fixed amount.
type exception struct {
	entry         string // a heading in the section "Unreleased" of CHANGELOG.md
	score         string
	with          string // a regular expression: it applies only to stories whose parts, in one line, match
	percent, plus float64
}

// checkExceptions refuses an exception without an entry. So a release ends all of them.
func checkExceptions(all []exception, changelog string) error {
	_, unreleased, _ := strings.Cut(changelog, "\n## Unreleased\n")
	unreleased, _, _ = strings.Cut(unreleased, "\n## ")
	for _, e := range all {
		if !strings.Contains(unreleased, "### "+e.entry+"\n") {
			return fmt.Errorf("the exception %q needs a heading with that text under Unreleased in CHANGELOG.md", e.entry)
		}
	}
	return nil
}

// allowance returns by how much the exceptions let a score grow in a story with those parts.
func allowance(all []exception, old score, parts []string) (growth float64) {
	for _, e := range all {
		if e.score == old.Name && regexp.MustCompile(e.with).MatchString(strings.Join(parts, " ")) {
			growth += old.Value*e.percent/100 + e.plus
		}
	}
	return growth
}
