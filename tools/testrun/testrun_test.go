package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// inProject makes a module with one test file in dir the working directory.
func inProject(t *testing.T, dir, source string) {
	t.Chdir(t.TempDir())
	err := os.CopyFS(".", fstest.MapFS{
		"go.mod":           {Data: []byte("module example.com/p\n\ngo 1.27\n")},
		dir + "/p_test.go": {Data: []byte("package p\n" + source)},
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTiersBecomeJobs(t *testing.T) {
	inProject(t, "sim", `
		func TestPlain(t *testing.T) { testtier.Long(t) }
		func TestCore(t *testing.T)  { testtier.Core(t) }
		func TestRace(t *testing.T)  { testtier.Race(t) }
		func TestAlone(t *testing.T) { testtier.Alone(t) }`)
	expectJobs(t, []part{quick}, "quick -short", "quick -run=^(TestCore)$")
	expectJobs(t, parts,
		"long -run=^(TestAlone)$ alone",
		"races -race -run=^(TestRace)$ -skip=^(TestAlone)$",
		"long -run=. -skip=^(TestAlone|TestRace)$",
	)
}

func TestNoRaceRunsOnce(t *testing.T) {
	inProject(t, "p", `func TestSlow(t *testing.T) { testtier.NoRace(t) }`)
	const raced = "races -race -run=. -skip=^(TestSlow)$"
	expectJobs(t, parts, "quick -short -skip=^(TestSlow)$", "long -run=^(TestSlow)$", raced)
	expectJobs(t, []part{quick, races}, "quick -short", raced)
}

func expectJobs(t *testing.T, chosen []part, want ...string) {
	t.Helper()
	jobs, err := plan(chosen)
	var got []string
	for _, j := range jobs {
		got = append(got, string(j.part)+" "+strings.Join(j.flags(), " ")+map[bool]string{true: " alone"}[j.alone])
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}

func TestTierInAHelperIsRefused(t *testing.T) {
	inProject(t, "p", `func helper(t *testing.T) { testtier.Alone(t) }`)
	if _, err := plan(parts); err == nil || !strings.Contains(err.Error(), "p_test.go:2") {
		t.Errorf("got %v", err)
	}
}

func TestReportNamesFailuresAndOmissions(t *testing.T) {
	inProject(t, "p", `import ("os"; "testing")
		func TestPasses(t *testing.T) { t.Log("noise") }
		func TestSkips(t *testing.T)  { t.Skip("no server") }
		func TestFails(t *testing.T)  { t.Error("seed", os.Getenv("SIMBA_TEST_SEED")) }
		func TestDies(t *testing.T)   { t.Log("last words"); os.Exit(3) }`)
	var out strings.Builder
	r, err := newRunner(1, &out)
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	r.seed = "7"
	p := testPackage{module: ".", dir: "p"}
	r.runJobs(t.Context(), []job{{testPackage: p, skip: "Dies"}, {testPackage: p, run: "Dies"}})
	if err = r.report.conclude(); err == nil {
		t.Fatalf("the run has passed:\n%s", &out)
	}
	got := out.String() + err.Error()
	for _, want := range []string{
		"seed 7", "last words", "1 no server", "1 passed, 1 failed, 1 skipped",
		"SIMBA_TEST_SEED=7 go -C . test -count=1 ./p -run '^(TestFails)$'", "./p -run 'Dies'",
	} {
		if !strings.Contains(got, want) || strings.Contains(got, "noise") {
			t.Errorf("want %q, and nothing of a test that has passed, in:\n%s", want, got)
		}
	}
}

func TestReportSumsUpWhatIsLeftOutByDesign(t *testing.T) {
	for _, details := range []bool{false, true} {
		var out strings.Builder
		r := newReport(&out)
		r.omitted = map[string]int{"a long test: later": 7, "the store has no Peer": 2, "the driver keeps no notes": 3, "no mariadbd": 1}
		if n := r.printOmitted(details); n != 1 {
			t.Errorf("%d tests count as skipped, want the one without its server", n)
		}
		for text, want := range map[string]bool{"7 longer tests": true, "5 checks": true, "1 no mariadbd": true, "no Peer": details} {
			if strings.Contains(out.String(), text) != want {
				t.Errorf("%q must appear: %t; got:\n%s", text, want, &out)
			}
		}
	}
}

func TestReportListsTheTenSlowestPackages(t *testing.T) {
	var out strings.Builder
	r := newReport(&out)
	for i := range 24 {
		r.add(outcome{job: job{testPackage: testPackage{dir: fmt.Sprint("p", i/2)}}, took: time.Duration(i) * time.Second})
	}
	err := r.conclude()
	if got := out.String(); err != nil || !strings.Contains(got, "packages:\n   45.0s p11\n") || !strings.Contains(got, "9.0s p2\ntest:") {
		t.Errorf("want p11 to p2 with the sums of their jobs, got %v:\n%s", err, got)
	}
}

func TestCloseEndsOnlyTheProcessesOfItsRun(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux lists the environments of processes")
	}
	var runners [2]*runner
	var waits [2]func() error
	for i := range runners {
		r, err := newRunner(1, t.Output())
		if err != nil {
			t.Fatal(err)
		}
		defer r.close()
		cmd := r.command(t.Context(), "sh", "-c", `: >"$TMPDIR/file"; echo; read line`)
		cmd.StdinPipe()
		started, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		started.Read(make([]byte, 1))
		runners[i], waits[i] = r, cmd.Wait
	}
	if err := runners[0].close(); err != nil || waits[0]() == nil {
		t.Errorf("got %v, or the process was not killed", err)
	}
	if _, err := os.Stat(runners[0].temp); !os.IsNotExist(err) {
		t.Errorf("the folder is left: %v", err)
	}
	if alive := runners[1].killMarked(); alive != 1 {
		t.Errorf("the other run has %d processes, want 1", alive)
	}
	waits[1]()
}
