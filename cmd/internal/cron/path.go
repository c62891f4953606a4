package cron

import (
	"os/exec"
	"regexp"

	"github.com/simba-go/simba/cmd/internal/crontab"
)

var setsPath = regexp.MustCompile(`\bPATH=`)

// checkPath warns of a program that is in simba's PATH, but not in that of the job. A program that
// is in neither may exist on the machine that runs the file.
func (t *Table) checkPath(j *crontab.Job) {
	if setsPath.MatchString(j.Command) || readsScript(j) {
		return
	}
	advice := "set PATH above the line, or add --keep-env PATH"
	if j.Variables["PATH"] != "" {
		advice = "add its folder to the PATH above the line"
	}
	for _, program := range j.SearchedPrograms() {
		if t.isCommand(j, program) {
			continue
		}
		if path, err := exec.LookPath(program); err == nil {
			t.Warn(j.Line, "%s is in simba's PATH, but not in the job's; %s", path, advice)
			return
		}
	}
}
