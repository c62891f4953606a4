package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A sample is a random choice of generated mutants. All of them are in one build, and the environment variable SIMBA_MUTANT
// selects one: to build them one by one takes longer than to test them.
type sample struct {
	*runner
	packages   []goPackage
	testers    []string          // further packages whose tests run
	texts      map[string]string // the unchanged source files, by name
	population int               // how many mutants the packages have
	edits      []edit
	confine    bool     // run the tests in separate namespaces
	env        []string // for the tests
	tests      []*test
}

// A goPackage is a part of the output of go list.
type goPackage struct {
	Dir, ImportPath, Name              string
	GoFiles, TestGoFiles, XTestGoFiles []string
}

// selection is the file that each package with mutants gets. If MUTANTS_REACHED names a folder, a
// process creates a file there for each mutant whose code it runs.
const selection = `package %s

import (
	"os"
	"strconv"
	"sync/atomic"
)

var (
	activeMutant = func() int {
		if n, ok := os.LookupEnv("SIMBA_MUTANT"); ok {
			os.Setenv("INHERITED_MUTANT", n) // tests remove SIMBA_* for their child processes
		}
		n, _ := strconv.Atoi(os.Getenv("INHERITED_MUTANT"))
		return n
	}()
	reachedFolder  = os.Getenv("MUTANTS_REACHED")
	reachedMutants [%d]atomic.Bool
)

func isMutant(n int) bool {
	if reachedFolder != "" && !reachedMutants[n].Swap(true) {
		os.WriteFile(reachedFolder+"/"+strconv.Itoa(n), nil, 0o666)
	}
	return n == activeMutant
}
`

// goWrapper is the go command of the tests. Those of the command build it at each start, which
// takes longer than most of them run, so the wrapper hands out one finished build.
const goWrapper = `#!/bin/sh
case "$*" in
"build "*" -o "*" ../../simba")
	shift $(($# - 2))
	ln "$MUTANTS_COMMAND" "$1" 2>/dev/null || cp "$MUTANTS_COMMAND" "$1" ;;
*) exec "$MUTANTS_GO" "$@" ;;
esac
`

// newSample draws mutants of the packages that match o.names.
func newSample(ctx context.Context, r *runner, o options) (*sample, error) {
	s := &sample{runner: r, texts: map[string]string{}}
	if o.tests != "" {
		s.testers = strings.Split(o.tests, ",")
	}
	var err error
	if s.packages, err = s.list(ctx, o.names...); err != nil {
		return nil, err
	}
	var all []edit
	for _, p := range s.packages {
		for _, name := range p.GoFiles {
			edits, err := s.read(filepath.Join(p.Dir, name))
			if err != nil {
				return nil, err
			}
			all = append(all, edits...)
		}
	}
	if o.since != "" {
		changed, err := r.changesSince(ctx, o.since)
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(e edit) bool { return !changed.touch(e) })
	}
	s.population = len(all)
	rand.New(rand.NewPCG(o.seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, e := range all {
		if len(s.edits) < o.generate && !slices.ContainsFunc(s.edits, e.crosses) {
			e.number = len(s.edits) + 1
			s.edits = append(s.edits, e)
		}
	}
	if len(s.edits) == 0 {
		return nil, fmt.Errorf("no mutants of %v", o.names)
	}
	return s, nil
}

func (s *sample) list(ctx context.Context, patterns ...string) (packages []goPackage, err error) {
	list := s.command(ctx, "go", append([]string{"list", "-json=Dir,ImportPath,Name,GoFiles,TestGoFiles,XTestGoFiles"}, patterns...)...)
	var problem bytes.Buffer
	list.Stderr = &problem
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, problem.String())
	}
	for d := json.NewDecoder(bytes.NewReader(output)); d.More(); {
		var p goPackage
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

func (s *sample) read(path string) ([]edit, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	name, err := filepath.Rel(s.root, path)
	if err != nil {
		return nil, err
	}
	name = filepath.ToSlash(name)
	s.texts[name] = string(text)
	return findEdits(name, string(text))
}

// folderOf returns the folder of the package that an edit changes.
func (s *sample) folderOf(e edit) string {
	return filepath.Join(s.root, filepath.FromSlash(e.file), "..")
}

// overlay writes the files with all mutants, and returns the overlay for the go command.
func (s *sample) overlay() (string, error) {
	texts, byFile := map[string]string{}, map[string][]edit{}
	for _, e := range s.edits {
		byFile[e.file] = append(byFile[e.file], e)
	}
	for name, edits := range byFile {
		texts[name] = withEdits(s.texts[name], edits)
		p := slices.IndexFunc(s.packages, func(p goPackage) bool { return p.Dir == s.folderOf(edits[0]) })
		texts[path.Join(path.Dir(name), "active_mutant.go")] = fmt.Sprintf(selection, s.packages[p].Name, len(s.edits)+1)
	}
	return writeOverlay(filepath.Join(s.dir, "source"), s.root, texts)
}

// build compiles the command, and the tests of the packages, the testers, the public API and the simulator.
func (s *sample) build(ctx context.Context) error {
	overlay, err := s.overlay()
	if err != nil {
		return err
	}
	bin := filepath.Join(s.dir, "bin") + string(filepath.Separator)
	compile := func(args ...string) error {
		cmd := s.command(ctx, "go", slices.Insert(args, 1, "-ldflags=-s -w", "-overlay", overlay, "-o", bin)...)
		cmd.Env = append(os.Environ(), "GOWORK=off") // with all processors
		if output, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("the sample does not compile: %w\n%s", err, lastLines(string(output)))
		}
		return nil
	}
	patterns := append([]string{s.pkg, "./test/api"}, s.testers...)
	for _, p := range s.packages {
		patterns = append(patterns, p.ImportPath)
	}
	if err := compile(append([]string{"test", "-c", "-vet=off"}, patterns...)...); err != nil || s.dry {
		return err
	}
	if _, err := os.Stat(filepath.Join(s.root, "cmd", "simba")); err == nil {
		if err := compile("build", "-buildvcs=false", "./cmd/simba"); err != nil {
			return err
		}
	}
	goCommand, err := exec.LookPath("go")
	if err != nil {
		return err
	}
	if err := os.WriteFile(bin+"go", []byte(goWrapper), 0o755); err != nil {
		return err
	}
	s.env = []string{
		"PATH=" + bin + string(filepath.ListSeparator) + os.Getenv("PATH"), "MUTANTS_GO=" + goCommand, "MUTANTS_COMMAND=" + bin + "simba",
		"GOFLAGS=-buildvcs=false -overlay=" + overlay, "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms",
	}
	return s.findTests(ctx, bin, patterns)
}

// findTests lists the tests in the binaries of the packages. Of the simulator's, it takes only TestSafety.
func (s *sample) findTests(ctx context.Context, bin string, patterns []string) error {
	packages, err := s.list(ctx, patterns...)
	if err != nil {
		return err
	}
	for _, p := range packages {
		if len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue
		}
		u, names := &suite{dir: p.Dir, binary: bin + path.Base(p.ImportPath) + ".test"}, "^(Test|Example|Fuzz)"
		if p.Dir == filepath.Join(s.root, s.pkg) {
			u.args, names = []string{"-twice=false", fmt.Sprint("-seeds=", s.seeds)}, "^TestSafety$"
		}
		list := s.start(ctx, u, 0, s.limit, "", "-test.list="+names)
		if list.err != nil {
			return fmt.Errorf("listing the tests of %s: %w\n%s", p.ImportPath, list.err, lastLines(list.output))
		}
		for _, name := range strings.Split(list.output, "\n") {
			if testName.MatchString(name) {
				s.tests = append(s.tests, &test{suite: u, name: name})
			}
		}
	}
	return nil
}
