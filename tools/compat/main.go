// Command compat fails if a program or script that was written for a release would no longer work.
// Run it in the root of the repository. Its arguments are the folders of the modules to check; the
// default is all that users import.
//
// It compares the Go API with that of the last commit in .ci/releases, or with -all, of each. The
// file accepted/COMMIT.txt lists the differences that cannot be repaired because a later release has
// made them. It also looks for each line of surface.txt: commands, flags, variables, exit codes, JSON
// fields, routes and metrics. Additions pass, and -update adds them to that file.
//
// The nested modules of those releases must also type-check with the main module of the working tree. So the
// internal names that those modules use must stay.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/simba-go/simba/tools/internal/repo"
)

const surfaceFile = "tools/compat/surface.txt"

func main() {
	update := flag.Bool("update", false, "add what is new to "+surfaceFile)
	all := flag.Bool("all", false, "compare with each release, instead of only the last")
	flag.Parse()
	modules := flag.Args()
	if len(modules) == 0 {
		modules = repo.Libraries
	}
	if err := run(modules, *all, *update); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(modules []string, all, update bool) error {
	releases, err := readLines(".ci/releases")
	if err != nil {
		return err
	}
	if !all {
		releases = releases[max(len(releases)-1, 0):]
	}
	temp, err := os.MkdirTemp("", "simba-compat-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	for _, release := range releases {
		if err := repo.Extract(".", release, filepath.Join(temp, release)); err != nil {
			return err
		}
	}
	var problems []error
	l := repo.NewLoader()
	for _, module := range modules {
		current, err := l.Load(module, nil)
		if err != nil {
			return err
		}
		for _, release := range releases {
			dir := filepath.Join(temp, release, module)
			if _, err := os.Stat(filepath.Join(dir, "go.mod")); errors.Is(err, fs.ErrNotExist) {
				continue // the module is younger than the release
			}
			problems = append(problems, checkAPI(l, release, dir, current))
			if module != "." {
				problems = append(problems, checkNested(l, dir, "."))
			}
		}
		found := sourceSurface(current)
		if module == "." {
			commands, err := commandSurface(temp)
			if err != nil {
				return err
			}
			found = append(found, commands...)
		}
		problems = append(problems, checkSurface(surfaceFile, module, found, update))
	}
	return errors.Join(problems...)
}

// checkAPI compares the packages of a module with those of a release, which are in dir.
func checkAPI(l *repo.Loader, release, dir string, current []*packages.Package) error {
	old, err := l.Load(dir, nil)
	if err != nil {
		return err
	}
	accepted, err := readLines(fmt.Sprintf("tools/compat/accepted/%.7s.txt", release))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var problems []error
	for _, change := range breakingChanges(old, current) {
		if !slices.Contains(accepted, change) {
			problems = append(problems, fmt.Errorf("since %.7s: %s", release, change))
		}
	}
	return errors.Join(problems...)
}

// checkSurface reports the lines of a file that are about the module and are not in found.
func checkSurface(file, module string, found []string, update bool) error {
	lines, err := readLines(file)
	if err != nil {
		return err
	}
	var problems []error
	for _, line := range lines {
		if entry, ok := strings.CutPrefix(line, module+" "); ok && !slices.Contains(found, entry) {
			problems = append(problems, fmt.Errorf("%s: removed or changed: %s", file, entry))
		}
	}
	if !update || len(problems) > 0 {
		return errors.Join(problems...)
	}
	for _, entry := range found {
		lines = append(lines, module+" "+entry)
	}
	slices.Sort(lines)
	return os.WriteFile(file, []byte(strings.Join(slices.Compact(lines), "\n")+"\n"), 0o666)
}

func readLines(file string) ([]string, error) {
	text, err := os.ReadFile(file)
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' }), err
}
