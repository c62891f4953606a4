package cron

import (
	"os"
	"slices"
	"strings"
)

// ownPrefix starts the names of the variables that configure simba, or describe one of its runs.
const ownPrefix = "SIMBA_"

// Keep lets the jobs get variables of this process. In a name, * stands for any characters. Such a
// pattern leaves out simba's own variables, and those whose value isSecret. With System, it also
// leaves out those that describe simba's user.
func (f *File) Keep(names []string, isSecret func(value string) bool) {
	var patterns []namePattern
	for _, name := range names {
		if strings.ContainsAny(name, "?[") {
			f.falsePatterns = append(f.falsePatterns, name)
		}
		if strings.Contains(name, "*") {
			patterns = append(patterns, newNamePattern(name))
		} else {
			f.KeepEnv = append(f.KeepEnv, name)
		}
	}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		isWanted := slices.ContainsFunc(patterns, func(p namePattern) bool { return p.matches(name) })
		switch {
		case name == "", !isWanted, slices.Contains(f.KeepEnv, name):
		case strings.HasPrefix(name, ownPrefix), f.System && (name == "HOME" || name == "USER"):
		case isSecret(value):
			f.withheld = append(f.withheld, name)
		default:
			f.KeepEnv = append(f.KeepEnv, name)
		}
	}
}

// A namePattern has the texts before, between and after the stars of a pattern.
type namePattern struct {
	prefix, suffix string
	middle         []string // none is empty
}

// newNamePattern splits a pattern that has at least one star.
func newNamePattern(text string) namePattern {
	first, last := strings.Index(text, "*"), strings.LastIndex(text, "*")
	middle := strings.FieldsFunc(text[first:last], func(r rune) bool { return r == '*' })
	return namePattern{prefix: text[:first], suffix: text[last+1:], middle: middle}
}

// matches reads the name once: the first place of each text leaves the most room for the next.
func (p namePattern) matches(name string) bool {
	rest, ok := strings.CutPrefix(name, p.prefix)
	for i := 0; ok && i < len(p.middle); i++ {
		_, rest, ok = strings.Cut(rest, p.middle[i])
	}
	return ok && strings.HasSuffix(rest, p.suffix)
}

// checkKept warns of the variables that the user may expect the jobs to get.
func (t *Table) checkKept() {
	for _, name := range t.file.falsePatterns {
		t.Warn(0, "in --keep-env %.64q, ? and [ match only themselves; write * for any text, or give the full names", name)
	}
	for _, name := range t.file.withheld {
		t.Warn(0, "a pattern of --keep-env does not pass on %s, because it has the store's URL or password; "+
			"if the jobs need it, add its full name", name)
	}
}
