package cron

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/cmd/internal/crontab"
)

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

// alwaysSet are the variables that each job gets from its shell, or from simba if that has them.
var alwaysSet = strings.Fields("HOME PATH SHELL LOGNAME TZ PWD OLDPWD SHLVL _")

func (t *Table) hasVariable(j *crontab.Job, name string) bool {
	_, inFile := j.Variables[name]
	fromBash := name == "HOSTNAME" && (filepath.Base(shellOf(j)) == "bash" || strings.Contains(j.Command, "bash -"))
	return inFile || fromBash || slices.Contains(alwaysSet, name) || slices.Contains(t.file.KeepEnv, name)
}

var sourceCommand = regexp.MustCompile(`(^|[;&|({]|\s-\w*c\s+['"])\s*(\.|source|eval)\s`)

// readsScript reports whether the shell of a job reads a script, which may set any variable.
func readsScript(j *crontab.Job) bool {
	return sourceCommand.MatchString(j.Command) || j.Variables["BASH_ENV"] != ""
}
