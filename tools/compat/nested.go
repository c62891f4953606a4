package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
	return checkTestImports(dir, root)
}

// checkTestImports checks that root has the internal packages that the tests in dir import. A user
// never builds those tests, but go mod tidy fails if it cannot find one of their imports.
func checkTestImports(dir, root string) error {
	const format = `{{join .TestImports " "}} {{join .XTestImports " "}}`
	out, err := repo.Run(dir, nil, "go", "list", "-mod=mod", "-f", format, "./...")
	if err != nil {
		return err
	}
	var problems []error
	for _, path := range slices.Compact(slices.Sorted(strings.FieldsSeq(out))) {
		folder, isOwn := strings.CutPrefix(path, repo.Path+"/")
		if !isOwn || !strings.Contains(path, "/internal/") {
			continue
		}
		if files, _ := fs.Glob(os.DirFS(root), folder+"/*.go"); len(files) == 0 {
			problems = append(problems, fmt.Errorf("the released tests in %s import %s, which is gone", dir, path))
		}
	}
	return errors.Join(problems...)
}
