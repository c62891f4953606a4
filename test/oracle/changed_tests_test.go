//go:build linux

package oracle_test

import (
	"go/ast"
	gobuild "go/build"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A tree has the text of the Go files in the public folders, by their path in the repository.
type tree map[string]string

// readTree reads the public files that are built on this machine.
func readTree(source string) tree {
	files := tree{}
	for _, file := range publicGoFiles(source) {
		if must(gobuild.Default.MatchFile(filepath.Split(filepath.Join(source, file)))) {
			files[file] = string(must(os.ReadFile(filepath.Join(source, file))))
		}
	}
	return files
}

// changedTests returns, by folder, the released tests that the current tree does not have with the
// same code. It also counts the others.
func changedTests(released, current tree) (changed map[string][]string, identical int) {
	folders := map[string]bool{}
	for file := range released {
		folders[path.Dir(file)] = true
	}
	changed = map[string][]string{}
	for folder := range folders {
		before, after := released.suite(folder), current.suite(folder)
		for _, test := range before.tests {
			if maps.Equal(before.code(test), after.code(test)) {
				identical++
			} else {
				changed[folder] = append(changed[folder], test)
			}
		}
	}
	return changed, identical
}

// A suite has the declarations in the test files of a folder.
type suite struct {
	tests        []string
	declarations map[string][]declaration // by name; a method has the name of its receiver's type
}

type declaration struct {
	text     string   // with the package clause, and the imports that it uses
	uses     []string // its identifiers
	selector string   // if not empty, a test reaches the method only if it also uses this name
}

// everyTest is the name of the declarations that can affect a test that does not mention them.
const everyTest = ""

var testName = regexp.MustCompile(`^(Test|Example|Fuzz)`)

// code returns the text of all declarations that a test can reach. It compares only names, so it
// may return too many.
func (s suite) code(test string) map[string]bool {
	texts, seen := map[string]bool{}, map[string]bool{}
	waiting := map[string][]declaration{} // by selector
	var visit func(name string)
	visit = func(name string) {
		if seen[name] {
			return
		}
		seen[name] = true
		for _, d := range slices.Concat(s.declarations[name], waiting[name]) {
			if d.selector != "" && !seen[d.selector] {
				waiting[d.selector] = append(waiting[d.selector], d)
				continue
			}
			texts[d.text] = true
			for _, used := range d.uses {
				visit(used)
			}
		}
	}
	visit(everyTest)
	visit(test)
	return texts
}

// tierStatement matches a line that decides only in which part of CI a test runs.
var tierStatement = regexp.MustCompile(`(?m)^\ttesttier\.(Long|Core|Race|NoRace)\(t\)\n`)

// suite parses the tests of a folder. Its other files, and the public packages that it imports,
// count as a part of each test.
func (files tree) suite(folder string) suite {
	s := suite{declarations: map[string][]declaration{}}
	included := map[string]bool{folder: true}
	for queue := []string{folder}; len(queue) > 0; queue = queue[1:] {
		for name, text := range files {
			isTest := strings.HasSuffix(name, "_test.go")
			if path.Dir(name) != queue[0] || isTest && queue[0] != folder {
				continue
			}
			text = tierStatement.ReplaceAllString(text, "")
			file := must(parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution))
			for _, spec := range file.Imports {
				imported := strings.TrimPrefix(must(strconv.Unquote(spec.Path.Value)), "github.com/simba-go/simba/")
				if !included[imported] {
					included[imported] = true
					queue = append(queue, imported)
				}
			}
			if isTest {
				s.add(file, text)
			} else {
				whole := declaration{text: name + "\n" + text, uses: identifiers(file)}
				s.declarations[everyTest] = append(s.declarations[everyTest], whole)
			}
		}
	}
	return s
}

func (s *suite) add(file *ast.File, text string) {
	source := func(n ast.Node) string { return text[n.Pos()-file.FileStart : n.End()-file.FileStart] }
	for _, decl := range file.Decls {
		d := declaration{text: file.Name.Name + "\n" + source(decl), uses: identifiers(decl)}
		for _, spec := range file.Imports {
			if name := importName(spec); name == "" || slices.Contains(d.uses, name) {
				d.text += "\n" + source(spec)
			}
		}
		var names []string
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			switch name := decl.Name.Name; {
			case decl.Recv != nil:
				names = identifiers(decl.Recv.List[0].Type)
				if !decl.Name.IsExported() { // otherwise, a different package may call it
					d.selector = "." + name
				}
			case name == "init" || name == "TestMain":
				names = []string{everyTest}
			default:
				names = []string{name}
				if testName.MatchString(name) {
					s.tests = append(s.tests, name)
				}
			}
		case *ast.GenDecl:
			if decl.Doc != nil { // it may have a go:embed directive
				d.text += "\n" + source(decl.Doc)
			}
			for _, spec := range decl.Specs {
				names = append(names, declaredNames(spec)...)
			}
		}
		for _, name := range names {
			s.declarations[name] = append(s.declarations[name], d)
		}
	}
	for _, spec := range file.Imports {
		if importName(spec) == "_" {
			s.declarations[everyTest] = append(s.declarations[everyTest], declaration{text: source(spec)})
		}
	}
}

var versionSuffix = regexp.MustCompile(`^v\d+$`)

// importName returns the name under which a file uses an import, or "" if that is not evident.
func importName(spec *ast.ImportSpec) string {
	name := path.Base(must(strconv.Unquote(spec.Path.Value)))
	if spec.Name != nil {
		name = spec.Name.Name
	}
	if !token.IsIdentifier(name) || versionSuffix.MatchString(name) {
		return ""
	}
	return name
}

// declaredNames includes everyTest if a variable's initialization calls a function.
func declaredNames(spec ast.Spec) (names []string) {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		names = append(names, spec.Name.Name)
	case *ast.ValueSpec:
		for _, name := range spec.Names {
			names = append(names, name.Name)
		}
		ast.Inspect(spec, func(n ast.Node) bool {
			if _, isCall := n.(*ast.CallExpr); isCall {
				names = append(names, everyTest)
			}
			_, isLiteral := n.(*ast.FuncLit)
			return !isLiteral
		})
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" })
}

// identifiers returns the names in a node. A name that may be a method's begins with a dot.
func identifiers(node ast.Node) (names []string) {
	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			names = append(append(names, "."+n.Sel.Name), identifiers(n.X)...)
			return false
		case *ast.InterfaceType:
			for _, method := range n.Methods.List {
				for _, name := range method.Names {
					names = append(names, "."+name.Name)
				}
			}
		case *ast.Ident:
			names = append(names, n.Name)
		}
		return true
	})
	return names
}

func TestChangedTests(t *testing.T) {
	released := tree{
		"examples/a/a.go":     `package a; const size = 1`,
		"examples/lib/lib.go": `package lib; const Depth = 1`,
		"examples/a/a_test.go": `package a
			import ("math/rand"; "github.com/simba-go/simba/examples/lib")
			var started = start()
			func start() bool { return true }
			func TestMain() { setUp() }
			func TestA() {
				helper(lib.Depth)
			}
			func TestB() { min(rand.Int(), 2) }`,
		"examples/a/helper_test.go": `package a
			func helper(int) { new(fake).run() }
			type fake struct{}
			func (*fake) String() string { return limit }
			func (*fake) run() { wait(5) }
			func (*fake) idle() { wait(6) }
			const limit = "low"
			func unused() {}`,
	}
	for _, c := range []struct{ name, old, new, want string }{
		{"a helper that no test uses", "unused()", "spare()", ""},
		{"a method that no test calls", "wait(6)", "wait(7)", ""},
		{"a method of a helper", "wait(5)", "wait(7)", "TestA"},
		{"a tier", "func TestA() {", "func TestA() {\n\ttesttier.Long(t)", ""},
		{"a new test", "func unused", "func TestC", ""},
		{"the test", "Int(), 2", "Int(), 3", "TestB"},
		{"a removed test", "TestB", "TestC", "TestB"},
		{"a constant of an exported method", "low", "high", "TestA"},
		{"an import", "math/rand", "crypto/rand", "TestB"},
		{"a hidden builtin", "func unused", "func min", "TestB"},
		{"a new init", "func unused", "func init", "TestA TestB"},
		{"a blank import", "import (", `import (_ "time/tzdata"; `, "TestA TestB"},
		{"TestMain", "setUp()", "", "TestA TestB"},
		{"an initialization", "return true", "return false", "TestA TestB"},
		{"the program", "size = 1", "size = 2", "TestA TestB"},
		{"an imported example", "Depth = 1", "Depth = 2", "TestA TestB"},
	} {
		current := tree{}
		for file, text := range released {
			current[file] = strings.Replace(text, c.old, c.new, 1)
		}
		changed, _ := changedTests(released, current)
		if got := strings.Join(changed["examples/a"], " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
