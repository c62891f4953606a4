package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/simba-go/simba/tools/internal/repo"
)

var (
	// noSurface matches the packages whose output no script reads. The JSON of the stores is stored
	// data, which make upgrade checks.
	noSurface = regexp.MustCompile(`^(backend|examples|internal|cmd/internal/demo|sim/timeline)\b`)

	variableName = regexp.MustCompile(`^(SIMBA_[A-Z_]+)(=|$)`)
	metricName   = regexp.MustCompile(`^simba\.[a-z_.]+$`)
	exitCodeName = regexp.MustCompile(`^(exit|code)[A-Z]`)

	helpCommand = regexp.MustCompile(`(?m)^([a-z][a-z-]*)\t`)
	helpFlag    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[a-z0-9-]+)( \S)?`)
)

// sourceSurface returns the variables, exit codes, JSON fields, routes and metrics of the packages.
func sourceSurface(loaded []*packages.Package) []string {
	var found []string
	for _, p := range loaded {
		if noSurface.MatchString(shorten(p.PkgPath)) {
			continue
		}
		for _, file := range p.Syntax {
			ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
				found = append(found, nodeSurface(p, n, parents)...)
				return true
			})
		}
	}
	return found
}

func nodeSurface(p *packages.Package, n ast.Node, parents []ast.Node) (found []string) {
	pkg := shorten(p.PkgPath)
	text := func(e ast.Expr) string {
		if v := p.TypesInfo.Types[e].Value; v != nil && v.Kind() == constant.String {
			return constant.StringVal(v)
		}
		return ""
	}
	switch n := n.(type) {
	case *ast.BasicLit:
		if m := variableName.FindStringSubmatch(text(n)); m != nil {
			return []string{"variable " + m[1]}
		}
		if pkg == "metrics" && metricName.MatchString(text(n)) {
			return []string{"metric " + text(n)} // or one of its attributes
		}
	case *ast.Ident:
		c, ok := p.TypesInfo.Defs[n].(*types.Const)
		isExitCode := pkg == "cmd/internal/exit" || strings.HasPrefix(pkg, "cmd/") && exitCodeName.MatchString(n.Name)
		if ok && isExitCode && c.Val().Kind() == constant.Int {
			return []string{fmt.Sprintf("exit %s %s %v", pkg, n.Name, c.Val())}
		}
	case *ast.CallExpr:
		if f, ok := n.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(f.Sel.Name, "Handle") && len(n.Args) == 2 && text(n.Args[0]) != "" {
			return []string{"route " + text(n.Args[0])}
		}
	case *ast.StructType:
		s := p.TypesInfo.TypeOf(n).(*types.Struct)
		for i := range s.NumFields() {
			if tag := reflect.StructTag(s.Tag(i)).Get("json"); tag != "" && tag != "-" {
				found = append(found, fmt.Sprintf("json %s %s.%s %s", pkg, enclosingName(parents), tag, jsonKind(s.Field(i).Type())))
			}
		}
	}
	return found
}

// enclosingName returns the name of the innermost declaration of a type or function.
func enclosingName(parents []ast.Node) string {
	for _, n := range slices.Backward(parents) {
		switch n := n.(type) {
		case *ast.TypeSpec:
			return n.Name.Name
		case *ast.FuncDecl:
			return n.Name.Name
		}
	}
	return ""
}

// jsonKind describes a type without the names that JSON does not show.
func jsonKind(t types.Type) string {
	if method, _, _ := types.LookupFieldOrMethod(t, true, nil, "MarshalText"); method != nil {
		return "string"
	}
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return t.Name()
	case *types.Pointer:
		return jsonKind(t.Elem())
	case *types.Slice:
		return "[]" + jsonKind(t.Elem())
	}
	return "object"
}

// commandSurface builds the commands in the folder temp, and asks them for their subcommands and flags.
func commandSurface(temp string) ([]string, error) {
	var found []string
	for _, name := range []string{"simba", "simba-sim"} {
		program := filepath.Join(temp, name+".exe")
		if _, err := repo.Run(".", nil, "go", "build", "-buildvcs=false", "-o", program, "./cmd/"+name); err != nil {
			return nil, err
		}
		surface, err := treeSurface(program, name, "")
		if err != nil {
			return nil, err
		}
		found = append(found, surface...)
	}
	return found, nil
}

// treeSurface returns the surface of a command, such as "simba jobs", and of all commands below it.
func treeSurface(program, command, parentHelp string) ([]string, error) {
	folder, args := filepath.Dir(program), strings.Fields(command)[1:]
	help, err := repo.Run(folder, nil, program, slices.Concat(args, []string{"--help"})...)
	if err != nil {
		return nil, err
	}
	if help == parentHelp { // the last word is only an argument
		return nil, nil
	}
	completions, err := repo.Run(folder, nil, program, slices.Concat([]string{"__complete"}, args, []string{""})...)
	if err != nil {
		return nil, err
	}
	found := helpSurface(command, help)
	for _, m := range helpCommand.FindAllStringSubmatch(completions, -1) {
		below, err := treeSurface(program, command+" "+m[1], help)
		if err != nil {
			return nil, err
		}
		found = append(found, below...)
	}
	return found, nil
}

// helpSurface returns a command and the flags in its help.
func helpSurface(command, help string) []string {
	found := []string{"command " + command}
	for _, m := range helpFlag.FindAllStringSubmatch(help, -1) {
		value := ""
		if m[3] != "" {
			value = " VALUE"
		}
		for _, flag := range strings.Fields(m[1] + " " + m[2]) {
			found = append(found, "flag "+command+" "+flag+value)
		}
	}
	return found
}
