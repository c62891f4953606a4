package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

// resultsOf runs the jobs of a part, and returns the tests that have started.
func resultsOf(t *testing.T, chosen part, after string) (tests []string) {
	t.Helper()
	r, err := newRunner(1, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	jobs, err := plan([]part{chosen})
	if err == nil && after != "" {
		err = skipFinished(jobs, after)
	}
	if err != nil {
		t.Fatal(err)
	}
	r.runJobs(t.Context(), jobs)
	if err := r.report.save("results.tsv"); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(r.report.results.String()) {
		if test := strings.Split(line, "\t")[2]; !strings.Contains(test, "/") {
			tests = append(tests, test)
		}
	}
	return tests
}

func TestRestSkipsOnlyWhatHasPassedAsAWhole(t *testing.T) {
	inProject(t, "sim", `import "testing"
		func TestWhole(t *testing.T) { t.Run("a", func(*testing.T) {}) }
		func TestLong(t *testing.T)  { t.SkipNow() }
		func TestPart(t *testing.T)  { t.Run("a", (*testing.T).SkipNow) }
		func TestDrawn(t *testing.T) { t.Log("[rapid] OK, passed 20 tests") }
		func TestFails(t *testing.T) { t.Fail() }`)
	resultsOf(t, quick, "")
	want := []string{"TestLong", "TestPart", "TestDrawn", "TestFails"}
	if got := resultsOf(t, long, "results.tsv"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRestRepeatsAPackageThatAsksForShort(t *testing.T) {
	inProject(t, "sim", `import "testing"
		func TestScales(t *testing.T) { t.Log(testing.Short()) }`)
	resultsOf(t, quick, "")
	if got := resultsOf(t, long, "results.tsv"); len(got) != 1 {
		t.Errorf("got %q, want the test again", got)
	}
}

func TestRaceDetectorRepeatsNoCoreTestUnlessAsked(t *testing.T) {
	inProject(t, "p", `import "testing"
		var testtier struct{ Core, Race func(*testing.T) }
		func init() { testtier.Core, testtier.Race = (*testing.T).Helper, (*testing.T).Helper }
		func TestQuick(t *testing.T) {}
		func TestCore(t *testing.T)  { testtier.Core(t) }
		func TestBoth(t *testing.T)  { testtier.Core(t); testtier.Race(t) }`)
	resultsOf(t, quick, "")
	jobs, err := plan([]part{races})
	if err == nil {
		err = skipFinished(jobs, "results.tsv")
	}
	if err != nil || len(jobs) != 2 {
		t.Fatalf("got the jobs %v and the error %v", jobs, err)
	}
	for _, j := range jobs {
		if !strings.Contains(j.finished, "TestCore") || strings.Contains(j.finished, "TestQuick") || strings.Contains(j.finished, "TestBoth") {
			t.Errorf("the job %q skips %q, want only TestCore", j.flags(), j.finished)
		}
	}
}

func TestJobIsEmptyOnlyIfAllItsTestsHavePassed(t *testing.T) {
	for second, want := range map[string]bool{"": true, "t.SkipNow()": false} {
		t.Run(second, func(t *testing.T) {
			inProject(t, "p", `import "testing"
				var testtier = struct{ NoRace func(*testing.T) }{(*testing.T).Helper}
				func TestFirst(t *testing.T)  { testtier.NoRace(t) }
				func TestSecond(t *testing.T) { testtier.NoRace(t); `+second+` }`)
			resultsOf(t, quick, "")
			jobs, err := plan([]part{long, races})
			if err == nil {
				err = skipFinished(jobs, "results.tsv")
			}
			if err != nil || len(jobs) != 2 || jobs[0].empty != want || jobs[1].empty {
				t.Errorf("got the jobs %+v and the error %v", jobs, err)
			}
		})
	}
}
