// Command crossvet checks the module in the working directory for other platforms. It
// type-checks all packages and tests, and runs the analyzers of go vet on the packages that have files
// for single systems. Unlike go vet, it compiles nothing, which saves minutes for each system.
//
//	crossvet darwin windows linux/386
package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis/checker"
	"golang.org/x/tools/go/analysis/suite/vet"
	"golang.org/x/tools/go/packages"

	"github.com/simba-go/simba/tools/internal/repo"
)

func main() {
	loader, code := repo.NewLoader(), 0
	for _, platform := range os.Args[1:] {
		fmt.Println("vet: . for", platform)
		if err := check(loader, ".", platform); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// check returns the findings for the module in dir on one platform.
func check(loader *repo.Loader, dir, platform string) error {
	loaded, err := loader.LoadWithTests(dir, platform)
	if err != nil {
		return err
	}
	if strings.Contains(platform, "/") { // no file is for a single processor
		return nil
	}
	// Dependencies have errors only because their function bodies were skipped.
	for p := range packages.Postorder(loaded) {
		p.IllTyped, p.Errors, p.TypeErrors = false, nil, nil
	}
	loaded = slices.DeleteFunc(loaded, func(p *packages.Package) bool { return len(p.IgnoredFiles) == 0 })
	graph, err := checker.Analyze(vet.Suite, loaded, nil)
	if err != nil {
		return err
	}
	var findings []error
	for _, action := range graph.Roots {
		findings = append(findings, action.Err)
		for _, d := range action.Diagnostics {
			findings = append(findings, fmt.Errorf("%v: %s", action.Package.Fset.Position(d.Pos), d.Message))
		}
	}
	return errors.Join(findings...)
}
