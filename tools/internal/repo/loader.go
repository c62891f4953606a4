package repo

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/tools/go/packages"
)

// Loader type-checks modules from source. It skips the function bodies of their dependencies, which
// takes seconds where compiling the libraries of Kubernetes takes minutes.
type Loader struct {
	fset         *token.FileSet
	dependencies sync.Map                  // file name -> *ast.File
	checked      map[string]*types.Package // the dependencies of earlier calls of Load
}

// NewLoader returns a loader whose calls share their work on dependencies.
func NewLoader() *Loader {
	return &Loader{fset: token.NewFileSet(), checked: make(map[string]*types.Package)}
}

// Load returns the packages of the module in dir, as they are on Linux. env and flags are for the go
// command. Their TypesInfo has only Types and Defs. Load is not safe for concurrent use.
func (l *Loader) Load(dir string, env []string, flags ...string) ([]*packages.Package, error) {
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
		Dir:  dir, BuildFlags: flags,
		Env: slices.Concat(os.Environ(), env, []string{"GOOS=linux", "CGO_ENABLED=0"}),
	}, "./...")
	if err != nil {
		return nil, err
	}
	if len(loaded) == 0 {
		return nil, fmt.Errorf("%s has no packages", dir)
	}
	// Package packages would type-check all dependencies again in each call.
	for p := range packages.Postorder(loaded) {
		check := l.checkDependency
		if slices.Contains(loaded, p) {
			check = l.checkPackage
		}
		if err := check(p); err != nil {
			return nil, fmt.Errorf("loading %s: %w", p.PkgPath, err)
		}
	}
	return loaded, nil
}

// LoadWithTests returns the packages of the module in dir and their tests, as they are on a platform.
// That is a system, such as windows, or a system with a processor, such as linux/386.
func (l *Loader) LoadWithTests(dir, platform string) ([]*packages.Package, error) {
	goos, goarch, hasProcessor := strings.Cut(platform, "/")
	env := []string{"GOOS=" + goos}
	if hasProcessor {
		env = append(env, "GOARCH="+goarch)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	loaded, err := packages.Load(&packages.Config{
		Mode: packages.LoadAllSyntax | packages.NeedModule, Dir: dir, Fset: l.fset, Tests: true,
		Env: slices.Concat(os.Environ(), env, []string{"CGO_ENABLED=0"}),
		ParseFile: func(_ *token.FileSet, name string, src []byte) (*ast.File, error) {
			if strings.HasPrefix(name, dir+string(filepath.Separator)) {
				return parser.ParseFile(l.fset, name, src, parser.SkipObjectResolution)
			}
			return l.parseDeclarations(name, src)
		},
	}, "./...")
	// The main packages of tests are generated, so they lack their function bodies too.
	loaded = slices.DeleteFunc(loaded, func(p *packages.Package) bool { return strings.HasSuffix(p.ID, ".test") })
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

func (l *Loader) parseDeclarations(name string, src []byte) (*ast.File, error) {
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
