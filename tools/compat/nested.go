package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/simba-go/simba/tools/internal/repo"
)

// checkNested type-checks the released nested module in dir with the main module in root. A user
// gets that pair by upgrading only the main module, whose internal packages the other one imports.
// It changes go.mod and go.sum in dir.
func checkNested(l *repo.Loader, dir, root string) error {
	root, err := filepath.Abs(root)
	if err != nil {
		return err
	}
	if _, err := repo.Run(dir, nil, "go", "mod", "edit", "-replace", repo.Path+"="+root); err != nil {
		return err
	}
	// The main module may require newer dependencies. Its checksums save a look-up of theirs.
	var sums []byte
	for _, module := range []string{dir, root} {
		text, err := os.ReadFile(filepath.Join(module, "go.sum"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		sums = append(sums, text...)
	}
	if err := os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o666); err != nil {
		return err
	}
	if _, err := l.Load(dir, nil, "-mod=mod"); err != nil {
		return fmt.Errorf("the released module in %s fails with the working tree: %w", dir, err)
	}
	return nil
}
