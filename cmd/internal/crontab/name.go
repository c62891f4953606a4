package crontab

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Names are a stored format. If a release changed the name of a line, old and new processes would
// both run it during the upgrade. So no result of this file or of program.go may change.

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// CheckName checks the name of a crontab, or that of a job in a comment.
func CheckName(name string) error {
	if len(name) > 60 || !validName.MatchString(name) {
		return fmt.Errorf("invalid name %.64q: want 1 to 60 of A-Z a-z 0-9 . _ -, first a letter or digit", name)
	}
	return nil
}

// nameJobs names the jobs whose comment has not.
func (p *parser) nameJobs() {
	lineOf := map[string]int{}
	for _, j := range p.Jobs {
		if line := lineOf[j.Name]; line != 0 {
			p.Refuse(j.Line, "the job of line %d has the name %q too; want a different name for each job", line, j.Name)
		} else if j.Name != "" {
			lineOf[j.Name] = j.Line
		}
	}
	var derived []*Job
	copies := map[string]int{}
	for _, j := range p.Jobs {
		if j.Name != "" {
			continue
		}
		name := programOf(j.Command) + "-" + p.digest(j)
		for j.Name = name; lineOf[j.Name] != 0; {
			copies[name]++
			j.Name = fmt.Sprint(name, "-", copies[name]+1)
		}
		if j.Name != name {
			p.Warn(j.Line, "line %d has the same command, so the order of the two lines decides their names; "+
				`to keep them apart, write "# simba: name=NAME" above each`, lineOf[name])
		}
		lineOf[j.Name] = j.Line
		derived = append(derived, j)
	}
	p.nameAcrossReleases(derived)
}

// incidental matches the variables that do not say which work a command does: those of cron and of
// the locale, and secrets, which are replaced from time to time.
var incidental = regexp.MustCompile(
	`^(PATH|SHELL|MAILTO|MAILFROM|CONTENT_.*|CRON_TZ|TZ|LANG|LANGUAGE|LC_.*|SIMBA_.*)$|(?i:PASS|PWD|SECRET|TOKEN|KEY)`)

// digest identifies the work of a job. Variables tell two crontabs with the same command apart,
// such as those of staging and production. A crontab with a name does not need them for that.
func (p *parser) digest(j *Job) string {
	h := sha256.New()
	fmt.Fprintf(h, "%s\x00%s\x00%s", j.User, singleSpaced(j.Command), singleSpaced(j.Input))
	if !p.config.Named {
		for _, name := range slices.Sorted(maps.Keys(j.Variables)) {
			if !incidental.MatchString(name) {
				fmt.Fprintf(h, "\x00%s=%s", name, j.Variables[name])
			}
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:4])
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }
