package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/simba-go/simba/tools/internal/repo"
)

// set makes two commits, because the command must require libraries that already require the new
// version of the main module.
func (p *project) set(out io.Writer) error {
	changes, err := p.output(".", "git", "status", "--porcelain", "--untracked-files=no")
	if err != nil {
		return err
	}
	if changes != "" {
		return fmt.Errorf("a version names a commit; commit these changes first:\n%s", changes)
	}
	if err := p.requireHead(out, "the libraries", p.libraries, p.private); err != nil {
		return err
	}
	if err := p.requireHead(out, p.command, []string{p.command}, nil); err != nil {
		return err
	}
	return p.check()
}

// requireHead makes the modules in dirs require the current commit, tidies them and the modules that
// depend on them, and commits the result.
func (p *project) requireHead(out io.Writer, what string, dirs, dependents []string) error {
	head, err := p.output(".", "git", "rev-parse", "HEAD")
	if err := errors.Join(err, p.updateMirror()); err != nil {
		return err
	}
	for _, dir := range dirs {
		_, own, err := readModFile(filepath.Join(p.root, dir, "go.mod"))
		if err != nil {
			return err
		}
		for _, m := range own {
			// The go command derives the pseudo-version from the latest tag, if there is one.
			version, err := repo.Run(p.temp, p.env, "go", "list", "-m", "-f", "{{.Version}}", m.Path+"@"+head)
			if err != nil {
				return err
			}
			m.Version = strings.TrimSpace(version)
			fmt.Fprintf(out, "%s requires %v\n", dir, m)
			if err := p.do(dir, "go", "mod", "edit", "-require", m.String()); err != nil {
				return err
			}
		}
	}
	for _, dir := range slices.Concat(dirs, dependents) {
		if err := p.do(dir, "go", "mod", "tidy"); err != nil {
			return err
		}
	}
	return p.do(".", "git", "commit", "--all", "-m", fmt.Sprintf("Require %.7s in %s", head, what),
		"-m", "Outside of a clone, a module is built with the versions that it requires.")
}
