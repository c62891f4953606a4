package cron

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/cmd/internal/crontab"
)

// ownPrefix starts the names of the variables that configure simba, or describe one of its runs.
const ownPrefix = "SIMBA_"

// Keep lets the jobs get variables of this process. In a name, * stands for any characters. Such a
// pattern leaves out simba's own variables, and those whose value isSecret. With System, it also
// leaves out those that describe simba's user.
func (f *File) Keep(names []string, isSecret func(value string) bool) {
	var patterns []string
	for _, name := range names {
		if strings.Contains(name, "*") {
			patterns = append(patterns, strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(name, "?")), `\*`, ".*"))
		} else {
			f.KeepEnv = append(f.KeepEnv, name)
		}
	}
	wanted := regexp.MustCompile("^(?:" + strings.Join(patterns, "|") + ")$")
	for _, variable := range os.Environ() {
		switch name, value, _ := strings.Cut(variable, "="); {
		case name == "", !wanted.MatchString(name), slices.Contains(f.KeepEnv, name):
		case strings.HasPrefix(name, ownPrefix), f.System && (name == "HOME" || name == "USER"):
		case isSecret(value):
			f.withheld = append(f.withheld, name)
		default:
			f.KeepEnv = append(f.KeepEnv, name)
		}
	}
}

// checkWithheld warns of the secrets that a pattern has left out, because a script may need them.
func (t *Table) checkWithheld() {
	for _, name := range t.file.withheld {
		t.Warn(0, "a pattern of --keep-env does not pass on %s, because it has the store's URL or password; "+
			"if the jobs need it, add its full name", name)
	}
}

// checkVariables warns of the variables that simba has, and that are empty in the job's command. A
// variable that neither has may be optional.
func (t *Table) checkVariables(j *crontab.Job) {
	if readsScript(j) {
		return
	}
	missing := slices.DeleteFunc(j.ExpandedVariables(), func(name string) bool {
		return os.Getenv(name) == "" || strings.HasPrefix(name, ownPrefix) || t.hasVariable(j, name)
	})
	if len(missing) > 0 {
		t.Warn(j.Line, "the job does not get simba's $%s; set variables above the line, or add --keep-env %s",
			strings.Join(missing, ", $"), strings.Join(missing, ","))
	}
}

// alwaysSet are the variables that each job gets from simba or from its shell.
var alwaysSet = strings.Fields("HOME PATH SHELL LOGNAME PWD OLDPWD SHLVL _")

func (t *Table) hasVariable(j *crontab.Job, name string) bool {
	_, inFile := j.Variables[name]
	fromBash := name == "HOSTNAME" && filepath.Base(shellOf(j)) == "bash"
	return inFile || fromBash || slices.Contains(alwaysSet, name) || slices.Contains(t.file.KeepEnv, name)
}

var sourceCommand = regexp.MustCompile(`(^|[;&|({])\s*(\.|source|eval)\s`)

// readsScript reports whether the shell of a job reads a script, which may set any variable.
func readsScript(j *crontab.Job) bool {
	return sourceCommand.MatchString(j.Command) || j.Variables["BASH_ENV"] != ""
}
