// Command versions keeps the versions at which the modules of this repository require each other
// (ADR 33). Run it in the root of the repository. It reads these modules from local git, never from
// the network.
//
//	versions check         fail if a module needs more than the versions that it requires
//	versions set [v1.2.3]  require the current commit, commit that, and print the tags of a release
//
// set begins with the libraries, because simba-all requires them.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/simba-go/simba/tools/internal/repo"
	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

func main() {
	p := &project{root: ".", libraries: repo.Libraries[1:], command: "cmd/simba-all", private: []string{"test/bench", "test/chaos"}}
	if err := p.run(os.Stdout, os.Args[1:]...); err != nil {
		fmt.Fprintln(os.Stderr, "versions:", err)
		os.Exit(1)
	}
}

// project is a repository with nested modules.
type project struct {
	root      string
	libraries []string // require only the main module, and replace it with its folder
	command   string   // has no replace directive, because go install refuses them
	private   []string // are only used in a clone

	temp string
	env  []string // makes the go command read the modules of the project from a mirror in temp
}

func (p *project) run(out io.Writer, args ...string) (err error) {
	if len(args) == 0 || len(args) > 2 || args[0] != "set" && !slices.Equal(args, []string{"check"}) {
		return errors.New("usage: versions check | versions set [VERSION]")
	}
	tag := "VERSION"
	if len(args) == 2 {
		if tag = args[1]; module.Check(repo.Path, tag) != nil || tag != semver.Canonical(tag) {
			return fmt.Errorf("invalid version %q: want one like v0.3.0, below v2", tag)
		}
	}
	if p.temp, err = os.MkdirTemp("", "simba-versions-"); err != nil {
		return err
	}
	defer os.RemoveAll(p.temp)
	p.env = []string{
		"GOWORK=off", "GONOPROXY=" + path.Dir(repo.Path), "GONOSUMDB=" + path.Dir(repo.Path), "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url." + p.mirror() + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + repo.Path,
	}
	if err := p.do(".", "git", "init", "--bare", "--initial-branch=main", p.mirror()); err != nil {
		return err
	}
	if args[0] == "check" {
		return p.check()
	}
	if err := p.set(out); err != nil {
		return err
	}
	fmt.Fprintf(out, "Do not rebase these commits. To tag a release:\n  git tag %s\n", tag)
	for _, dir := range p.nested() {
		fmt.Fprintf(out, "  git tag %s/%s\n", dir, tag)
	}
	return nil
}

func (p *project) nested() []string { return append(slices.Clone(p.libraries), p.command) }

func (p *project) mirror() string { return filepath.Join(p.temp, "mirror.git") }

// updateMirror makes the current commit the latest version, even if it is on no branch.
func (p *project) updateMirror() error {
	return p.do(".", "git", "push", "--no-verify", "--tags", p.mirror(), "HEAD:refs/heads/main")
}

// output runs a program in a folder of the project.
func (p *project) output(dir, program string, args ...string) (string, error) {
	out, err := repo.Run(filepath.Join(p.root, dir), p.env, program, args...)
	return strings.TrimSpace(out), err
}

func (p *project) do(dir, program string, args ...string) error {
	_, err := p.output(dir, program, args...)
	return err
}

// readModFile returns a go.mod file and the modules of the project that it requires.
func readModFile(name string) (file *modfile.File, own []module.Version, err error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, nil, err
	}
	if file, err = modfile.Parse(name, text, nil); err != nil {
		return nil, nil, err
	}
	for _, r := range file.Require {
		if strings.HasPrefix(r.Mod.Path+"/", repo.Path+"/") {
			own = append(own, r.Mod)
		}
	}
	return file, own, nil
}
