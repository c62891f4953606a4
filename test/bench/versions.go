package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// versions returns the working tree, and the release if there is one.
func (c config) versions() []library {
	if c.release == "" {
		return []library{{name: "Simba"}}
	}
	return []library{{name: "Simba"}, {name: c.release}}
}

// program returns the path of the command service for a library.
func (c config) program(library string) string {
	if library == c.release {
		return filepath.Join(c.programs, "release.exe")
	}
	return filepath.Join(c.programs, "current.exe")
}

// buildRequests builds the command service with each version. All have the drivers of the working
// tree, so only Simba differs.
func buildRequests(ctx context.Context, c config) error {
	root, err := filepath.Abs("../..")
	if err != nil {
		return err
	}
	for _, l := range c.versions() {
		source := root
		if l.name == c.release {
			if source, err = extract(ctx, root, c.release); err != nil {
				return err
			}
		}
		_, err := execute(ctx, source, "go", "build", "-modfile", filepath.Join(root, "go.mod"), "-buildvcs=false",
			"-o", c.program(l.name), filepath.Join(root, "test", "bench", "service", "main.go"))
		if err != nil {
			return err
		}
	}
	return nil
}

// extract returns a folder with the source of a commit. It stays in the
// cache, because Go reuses compiled packages only if their path is the same.
func extract(ctx context.Context, root, commit string) (string, error) {
	hash, err := execute(ctx, root, "git", "rev-parse", "--verify", commit+"^{commit}")
	if err != nil {
		return "", err
	}
	const script = `[ -d "$1" ] || { mkdir -p "$1.$$" && git archive "$0" | tar -x -C "$1.$$" && mv "$1.$$" "$1"; }`
	dir := filepath.Join(testprogram.Cache(), "source-"+hash)
	_, err = execute(ctx, root, "bash", "-o", "pipefail", "-c", script, hash, dir)
	return dir, err
}

// execute runs a program in a folder, and returns its output.
func execute(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}
