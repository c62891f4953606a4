// Command layers checks the imports of every package against the table of import layers in table.go. A package imports only
// packages of lower layers, and the core never imports a driver, directly or indirectly. Its argument is the root of the
// module. It prints each forbidden import and fails if there are any.
package main

import (
	"fmt"
	"go/ast"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/simba-go/simba/tools/internal/source"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: layers ROOT")
		os.Exit(2)
	}
	project, err := source.Read(os.DirFS(os.Args[1]), os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "layers:", err)
		os.Exit(2)
	}
	problems := append(checkTable(layers), checkImports(project, layers)...)
	for _, problem := range problems {
		fmt.Fprintln(os.Stderr, problem)
	}
	if len(problems) > 0 {
		os.Exit(1)
	}
}

// checkTable returns the errors in the table itself. A table without errors allows no import cycle and no indirect import of a
// driver by the core.
func checkTable(table []layer) []string {
	var problems []string
	below := map[string]layer{}
	for _, row := range table {
		if _, twice := below[row.pkg]; twice {
			problems = append(problems, fmt.Sprintf("table: %s has two lines: merge them", label(row.pkg)))
		}
		for _, pkg := range strings.Fields(row.project) {
			lower, ok := below[pkg]
			if !ok {
				problems = append(problems, fmt.Sprintf("table: %s may import %s, which is not above it in the table", label(row.pkg), label(pkg)))
			} else if row.core && !lower.core {
				problems = append(problems, fmt.Sprintf("table: %s is core, but may import %s, which is not core", label(row.pkg), label(pkg)))
			}
		}
		below[row.pkg] = row
	}
	return problems
}

// checkImports returns the imports that the table does not allow.
func checkImports(project *source.Module, table []layer) []string {
	var problems []string
	for _, pkg := range project.Packages {
		at := slices.IndexFunc(table, func(row layer) bool { return row.pkg == pkg.Dir })
		if at < 0 {
			problems = append(problems, fmt.Sprintf("%s: the package is not in the table: add it to tools/layers/table.go", pkg.Dir))
			continue
		}
		for _, file := range pkg.Files {
			for _, spec := range file.Imports {
				if problem := table[at].check(importPath(spec), file.Test); problem != "" {
					problems = append(problems, fmt.Sprintf("%s: %s", project.Fset.Position(spec.Pos()), problem))
				}
			}
		}
	}
	return problems
}

// check returns the reason why a file of this package must not import the path, or "" if it may.
func (row layer) check(imported string, test bool) string {
	inside, outside := row.project, row.outside
	if test {
		// External tests import the package itself.
		inside = strings.Join([]string{inside, row.pkg, row.tests, testProject}, " ")
		outside = strings.Join([]string{outside, row.drivers, testOutside}, " ")
	}
	pkg, ours := projectPackage(imported)
	switch {
	case ours && !slices.Contains(strings.Fields(inside), pkg):
		return fmt.Sprintf("%s must not import %s; allowed packages: %s", label(row.pkg), label(pkg), list(inside))
	case ours:
		return ""
	case standard(imported) && row.core && !test && covers(heavy, imported) && imported != "net/url" &&
		!(row.usesNet && imported == "net"):
		return fmt.Sprintf("%s is core and must not import %q", label(row.pkg), imported)
	case !standard(imported) && !covers(outside, imported):
		return fmt.Sprintf("%s must not import %q; allowed modules: %s", label(row.pkg), imported, list(outside))
	}
	return ""
}

func importPath(spec *ast.ImportSpec) string {
	name, err := strconv.Unquote(spec.Path.Value)
	if err != nil {
		panic(err) // the parser accepts only valid strings
	}
	return name
}

// projectPackage returns the folder of an imported package, and whether it belongs to the project.
func projectPackage(imported string) (string, bool) {
	if imported == module {
		return ".", true
	}
	return strings.CutPrefix(imported, module+"/")
}

// standard reports whether the path is of the standard library: only other paths have a dot in their first element.
func standard(imported string) bool {
	first, _, _ := strings.Cut(imported, "/")
	return !strings.Contains(first, ".")
}

// covers reports whether the list has the path or a parent of it.
func covers(list, imported string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(entry string) bool {
		return imported == entry || strings.HasPrefix(imported, entry+"/")
	})
}

func label(pkg string) string {
	if pkg == "." {
		return path.Base(module)
	}
	return pkg
}

func list(names string) string {
	if strings.TrimSpace(names) == "" {
		return "none"
	}
	return strings.Join(strings.Fields(names), ", ")
}
