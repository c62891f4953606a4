package main

import (
	"os"
	"slices"
	"strings"
)

// whole ends the line of a result if a longer run would do nothing more in that test.
const whole = "whole"

// shortenedTests returns the tests that did only a part of their work: they have skipped a subtest,
// or rapid has drawn fewer cases because of -short.
func (j job) shortenedTests(events []event) map[string]bool {
	shortened := make(map[string]bool)
	for _, e := range events {
		test, _, _ := strings.Cut(e.Test, "/")
		if j.short && (j.scales || e.Action == skipped || strings.Contains(e.Output, "[rapid]")) {
			shortened[test] = true
		}
	}
	return shortened
}

// skipFinished makes the jobs skip the tests that have passed as a whole, according to a file of
// -results. A quick test still runs again with the race detector. A core test does so only if it
// asks for that, because it takes long.
func skipFinished(jobs []job, results string) error {
	text, err := os.ReadFile(results)
	if err != nil {
		return err
	}
	finished := make(map[string][]string) // by the folder of a package
	for line := range strings.Lines(string(text)) {
		if fields := strings.Split(strings.TrimSpace(line), "\t"); fields[len(fields)-1] == whole {
			finished[fields[1]] = append(finished[fields[1]], fields[2])
		}
	}
	for i, j := range jobs {
		tests := slices.DeleteFunc(slices.Clone(finished[j.dir]), func(test string) bool {
			return j.race && (!slices.Contains(j.tests[tierCore], test) || slices.Contains(j.tests[tierRace], test))
		})
		jobs[i].finished = anyOf(tests)
		unraced := j.tests[tierNoRace]
		jobs[i].empty = j.run != "" && j.run == anyOf(unraced) &&
			!slices.ContainsFunc(unraced, func(test string) bool { return !slices.Contains(tests, test) })
	}
	return nil
}
