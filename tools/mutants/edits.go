package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// An edit is a mutant that was generated: it replaces one condition, or one or two statements of a file.
type edit struct {
	number     int    // identifies it in a sample, from 1 on
	file       string // relative to the module's root, with slashes
	line       int
	what       string // it does
	start, end int    // the offsets of the old code
	old, new   string
	condition  bool // the old code is an expression, and not statements
}

// contains reports whether the old code of e has all of other's.
func (e edit) contains(other edit) bool {
	return e.file == other.file && e.start <= other.start && other.end <= e.end
}

// crosses reports whether the edits share some code, and neither contains the other. That happens if
// both swap the same statement with a neighbour. One build cannot have both.
func (e edit) crosses(other edit) bool {
	overlaps := e.file == other.file && e.start < other.end && other.start < e.end
	return overlaps && !e.contains(other) && !other.contains(e)
}

// findEdits returns all edits of the functions of a file.
func findEdits(file, text string) ([]edit, error) {
	f := &finder{file: file, text: text, set: token.NewFileSet()}
	syntax, err := parser.ParseFile(f.set, file, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range syntax.Decls {
		if fun, ok := d.(*ast.FuncDecl); ok && fun.Body != nil {
			ast.Inspect(fun.Body, f.visit)
		}
	}
	return f.edits, nil
}

type finder struct {
	file, text string
	set        *token.FileSet
	edits      []edit
}

func (f *finder) offset(p token.Pos) int { return f.set.Position(p).Offset }

func (f *finder) source(n ast.Node) string { return f.text[f.offset(n.Pos()):f.offset(n.End())] }

// replace adds an edit that replaces the code from one node to another one.
func (f *finder) replace(from, to ast.Node, new, what string) {
	_, condition := from.(ast.Expr)
	start, end := f.offset(from.Pos()), f.offset(to.End())
	f.edits = append(f.edits, edit{
		file: f.file, line: f.set.Position(from.Pos()).Line, what: what, start: start, end: end,
		old: f.text[start:end], new: new, condition: condition,
	})
}

func (f *finder) visit(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok != token.CONST // its value cannot depend on the mutant
	case *ast.IfStmt:
		f.negate(n.Cond)
	case *ast.ForStmt:
		f.negate(n.Cond)
	case *ast.SwitchStmt:
		if n.Tag == nil {
			for _, c := range n.Body.List {
				for _, e := range c.(*ast.CaseClause).List {
					f.negate(e)
				}
			}
		}
	case *ast.BinaryExpr:
		f.changeCondition(n)
	case *ast.BlockStmt:
		f.changeStatements(n.List)
	case *ast.CaseClause:
		f.changeStatements(n.Body)
	case *ast.CommClause:
		f.changeStatements(n.Body)
	}
	return true
}

var (
	negated = map[token.Token]string{token.EQL: "!=", token.NEQ: "==", token.LSS: ">=", token.LEQ: ">", token.GTR: "<=", token.GEQ: "<"}
	shifted = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}
)

// negate negates a condition. changeCondition does that for comparisons, and for the operands of && and ||.
func (f *finder) negate(e ast.Expr) {
	if _, binary := ast.Unparen(e).(*ast.BinaryExpr); e != nil && !binary {
		f.replace(e, e, "!("+f.source(e)+")", "negated condition")
	}
}

func (f *finder) changeCondition(e *ast.BinaryExpr) {
	x, y := f.source(e.X), f.source(e.Y)
	if e.Op == token.LAND || e.Op == token.LOR {
		f.negate(e.X)
		f.negate(e.Y)
		f.replace(e, e, y, "removed condition")
		f.replace(e, e, x, "removed condition")
	}
	if op := negated[e.Op]; op != "" {
		f.replace(e, e, x+" "+op+" "+y, "negated comparison")
	}
	if op := shifted[e.Op]; op != "" {
		f.replace(e, e, x+" "+op+" "+y, "shifted comparison")
	}
}

func (f *finder) changeStatements(list []ast.Stmt) {
	for i, s := range list {
		if !isRemovable(s) {
			continue
		}
		f.replace(s, s, "", "removed statement")
		if a, ok := s.(*ast.AssignStmt); ok && len(a.Lhs) > 1 && len(a.Lhs) == len(a.Rhs) {
			for skip := range a.Lhs {
				f.replace(s, s, f.without(a, skip), "removed assignment")
			}
		}
		if i > 0 && isRemovable(list[i-1]) && (isCall(s) || isCall(list[i-1])) {
			f.replace(list[i-1], s, f.source(s)+f.text[f.offset(list[i-1].End()):f.offset(s.Pos())]+f.source(list[i-1]), "swapped statements")
		}
	}
}

// without returns a parallel assignment without one of its variables.
func (f *finder) without(a *ast.AssignStmt, skip int) string {
	join := func(list []ast.Expr) string {
		var rest []string
		for i, e := range list {
			if i != skip {
				rest = append(rest, f.source(e))
			}
		}
		return strings.Join(rest, ", ")
	}
	return join(a.Lhs) + " " + a.Tok.String() + " " + join(a.Rhs)
}

// isRemovable reports whether a function without the statement compiles, and it is not a declaration.
func isRemovable(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	case *ast.IfStmt:
		return s.Else == nil
	case *ast.ExprStmt:
		call, ok := s.X.(*ast.CallExpr)
		if !ok {
			return true
		}
		name, ok := call.Fun.(*ast.Ident)
		return !ok || name.Name != "panic" // it may end a function that has a result
	case *ast.IncDecStmt, *ast.SendStmt, *ast.DeferStmt, *ast.GoStmt:
		return true
	}
	return false
}

// isCall reports whether the statement is a call, so that its order may matter.
func isCall(s ast.Stmt) bool {
	_, ok := s.(*ast.ExprStmt)
	return ok
}

// withEdits returns the text of a file in which the function isMutant selects one of the edits, by
// its number. No two edits cross.
func withEdits(text string, edits []edit) string {
	outerFirst := func(a, b edit) int { return cmp.Or(a.start-b.start, b.end-a.end) }
	return rewrite(text, 0, len(text), slices.SortedStableFunc(slices.Values(edits), outerFirst))
}

// rewrite returns a part of text with its edits. Each edit comes before those that it contains.
func rewrite(text string, start, end int, edits []edit) string {
	var code strings.Builder
	for len(edits) > 0 {
		e, next := edits[0], 1
		for next < len(edits) && e.contains(edits[next]) {
			next++
		}
		code.WriteString(text[start:e.start])
		code.WriteString(e.choice(rewrite(text, e.start, e.end, edits[1:next])))
		start, edits = e.end, edits[next:]
	}
	return code.String() + text[start:end]
}

// choice returns code that behaves like the new code if the edit is active, and else like otherwise.
func (e edit) choice(otherwise string) string {
	if e.condition {
		return fmt.Sprintf("(!isMutant(%d) && (%s) || isMutant(%[1]d) && (%[3]s))", e.number, otherwise, e.new)
	}
	return fmt.Sprintf("if isMutant(%d) {\n%s\n} else {\n%s\n}", e.number, e.new, otherwise)
}

// diff returns the lines that the edit changes, in the format of a hunk of a mutant.
func (e edit) diff(text string) string {
	from := strings.LastIndexByte(text[:e.start], '\n') + 1
	to := len(text)
	if i := strings.IndexByte(text[e.end:], '\n'); i >= 0 {
		to = e.end + i
	}
	lines := func(sign, code string) string {
		if strings.TrimSpace(code) == "" {
			return ""
		}
		return sign + strings.ReplaceAll(code, "\n", "\n"+sign) + "\n"
	}
	return "@@ " + e.file + "\n" + lines("-", text[from:to]) + lines("+", text[from:e.start]+e.new+text[e.end:to])
}
