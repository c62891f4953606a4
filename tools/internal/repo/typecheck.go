package repo

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/types"
	"maps"
	"slices"

	"golang.org/x/tools/go/packages"
)

// checkPackage sets the syntax and the types of p, whose imports must have their types. It returns
// the first error.
func (l *Loader) checkPackage(p *packages.Package) (err error) {
	if len(p.Errors) > 0 {
		return p.Errors[0]
	}
	if p.Syntax, err = l.parse(p); err != nil {
		return err
	}
	p.TypesInfo = &types.Info{
		Types: make(map[ast.Expr]types.TypeAndValue),
		Defs:  make(map[*ast.Ident]types.Object),
	}
	config := types.Config{Importer: importer(p.Imports), GoVersion: "go" + p.Module.GoVersion}
	p.Types, err = config.Check(p.PkgPath, l.fset, p.Syntax, p.TypesInfo)
	return err
}

// checkDependency sets the types of p from its declarations. It reuses an earlier result that has
// the same files and the same imports.
func (l *Loader) checkDependency(p *packages.Package) error {
	if len(p.Errors) > 0 {
		return p.Errors[0]
	}
	if p.PkgPath == "unsafe" {
		p.Types = types.Unsafe
		return nil
	}
	key := fmt.Sprint(p.PkgPath, p.GoFiles)
	for _, path := range slices.Sorted(maps.Keys(p.Imports)) {
		key += fmt.Sprintf(" %p", p.Imports[path].Types)
	}
	if p.Types = l.checked[key]; p.Types != nil {
		return nil
	}
	files, err := l.parse(p)
	if err != nil {
		return err
	}
	config := types.Config{Importer: importer(p.Imports), IgnoreFuncBodies: true}
	if p.Types, err = config.Check(p.PkgPath, l.fset, files, nil); err == nil {
		l.checked[key] = p.Types
	}
	return err
}

func (l *Loader) parse(p *packages.Package) (files []*ast.File, first error) {
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(l.fset, name, nil, parser.SkipObjectResolution)
		files, first = append(files, file), cmp.Or(first, err)
	}
	return files, first
}

// importer has the imports of one package, by their paths in its source.
type importer map[string]*packages.Package

// Import implements [types.Importer].
func (i importer) Import(path string) (*types.Package, error) {
	if p := i[path]; p != nil {
		return p.Types, nil
	}
	return nil, fmt.Errorf("no package %s", path)
}
