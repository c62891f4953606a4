// Package repo runs programs in the repository, and reads its earlier commits from git.
package repo

import (
	"archive/zip"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Path is the path of the main module.
const Path = "github.com/simba-go/simba"

// Libraries are the folders of the modules that users import, the main module first.
var Libraries = []string{".", "adapters", "adapters/clientgo", "backend/etcd", "backend/nats", "backend/s3", "metrics"}

// Run runs a program in dir with additional environment variables, and returns its output. The
// error contains all that the program has printed.
func Run(dir string, env []string, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), env...)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("in %s: %s %s: %w\n%s%s", dir, program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// Extract writes the files of a commit of the repository in root to the folder dest.
func Extract(root, commit, dest string) error {
	archive, err := Run(root, nil, "git", "archive", "--format=zip", commit)
	if err != nil {
		return fmt.Errorf("%wthis needs a clone with its history; in a shallow one, run git fetch --unshallow", err)
	}
	files, err := zip.NewReader(strings.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	return os.CopyFS(dest, files)
}
