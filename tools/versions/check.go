package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/simba-go/simba/tools/internal/repo"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
)

func (p *project) check() error {
	if err := p.updateMirror(); err != nil {
		return err
	}
	loader := repo.NewLoader()
	var problems []error
	for _, dir := range p.nested() {
		if err := p.checkModule(loader, dir); err != nil {
			problems = append(problems, fmt.Errorf("%s does not work with the versions that it requires; commit, then run make release: %w", dir, err))
		}
	}
	return errors.Join(problems...)
}

// checkModule type-checks a module as users get it: without replace directives and go.work.
func (p *project) checkModule(loader *repo.Loader, dir string) error {
	folder := filepath.Join(p.root, dir)
	file, required, err := readModFile(filepath.Join(folder, "go.mod"))
	if err != nil {
		return err
	}
	for _, m := range required {
		// The module cache may still have a commit that a rebase has dropped.
		if commit, err := module.PseudoVersionRev(m.Version); err == nil && p.do(".", "git", "merge-base", "--is-ancestor", commit, "HEAD") != nil {
			return fmt.Errorf("%v is not in the history of this branch", m)
		}
	}
	if dir == p.command {
		if len(file.Replace) > 0 {
			return errors.New("go install refuses replace directives; move them to go.work")
		}
		if err := p.do(dir, "go", "mod", "tidy", "-diff"); err != nil {
			return err
		}
	}
	copied, err := p.copyWithoutReplace(file, filepath.Join(folder, "go.sum"))
	if err != nil {
		return err
	}
	if err := p.do(dir, "go", "mod", "tidy", "-modfile="+copied); err != nil {
		return err
	}
	_, needed, err := readModFile(copied)
	if err != nil {
		return err
	}
	if !slices.Equal(needed, required) { // tidy has found a missing package in the latest version
		return fmt.Errorf("it imports a package that %v does not have", required)
	}
	_, err = loader.Load(folder, p.env, "-modfile="+copied)
	return err
}

// copyWithoutReplace writes a temporary go.mod and go.sum, and returns the path of the former.
func (p *project) copyWithoutReplace(file *modfile.File, sumFile string) (string, error) {
	for _, r := range file.Replace {
		if err := file.DropReplace(r.Old.Path, r.Old.Version); err != nil {
			return "", err
		}
	}
	file.Cleanup()
	sums, err := os.ReadFile(sumFile)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	name := filepath.Join(p.temp, "user")
	return name + ".mod", errors.Join(os.WriteFile(name+".mod", modfile.Format(file.Syntax), 0o666), os.WriteFile(name+".sum", sums, 0o666))
}
