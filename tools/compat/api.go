package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/simba-go/simba/tools/internal/repo"
)

// loader type-checks modules from source. It skips the function bodies of their dependencies, which
// takes seconds where compiling the libraries of Kubernetes takes minutes.
type loader struct {
	fset         *token.FileSet
	dependencies sync.Map // file name -> *ast.File
}

func newLoader() *loader { return &loader{fset: token.NewFileSet()} }

// load returns the packages of the module in dir, as they are on Linux.
func (l *loader) load(dir string) ([]*packages.Package, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.LoadAllSyntax, Dir: dir, Fset: l.fset,
		Env: append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0"),
		ParseFile: func(_ *token.FileSet, name string, src []byte) (*ast.File, error) {
			if strings.HasPrefix(name, dir+string(filepath.Separator)) {
				return parser.ParseFile(l.fset, name, src, parser.SkipObjectResolution)
			}
			return l.parseDeclarations(name, src)
		},
	}, "./...")
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("loading %s: %w", p.PkgPath, p.Errors[0])
		}
	}
	if err == nil && len(loaded) == 0 {
		err = fmt.Errorf("%s has no packages", dir)
	}
	return loaded, err
}

func (l *loader) parseDeclarations(name string, src []byte) (*ast.File, error) {
	if file, ok := l.dependencies.Load(name); ok {
		return file.(*ast.File), nil
	}
	file, err := parser.ParseFile(l.fset, name, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			f.Body = nil
		}
	}
	l.dependencies.Store(name, file)
	return file, nil
}

// breakingChanges describes each incompatible change of a package that users can import.
func breakingChanges(old, current []*packages.Package) []string {
	var changes []string
	for _, o := range old {
		if o.Name == "main" || len(o.GoFiles) == 0 || strings.Contains(o.PkgPath+"/", "/internal/") {
			continue
		}
		i := slices.IndexFunc(current, func(p *packages.Package) bool { return p.PkgPath == o.PkgPath })
		if i < 0 {
			changes = append(changes, shorten(o.PkgPath)+": removed")
			continue
		}
		for _, c := range apidiff.Changes(o.Types, current[i].Types).Changes {
			if !c.Compatible {
				changes = append(changes, shorten(o.PkgPath+": "+c.Message))
			}
		}
	}
	return changes
}

// shorten removes the path of the main module from the import paths in a text.
func shorten(text string) string {
	return strings.NewReplacer(repo.Path+"/", "", repo.Path, "simba").Replace(text)
}
