package crontab

import (
	"maps"
	"regexp"
	"strings"

	"github.com/simba-go/simba"
)

// Limits of the variables that one job gets.
const (
	maxVariables     = 256
	maxVariablesSize = 64 << 10 // bytes
)

// Variables are the values that the lines above a job have set, by name. Jobs share the map, so it
// must not be changed.
type Variables map[string]string

func (v Variables) size() (bytes int) {
	for name, value := range v {
		bytes += len(name) + len(value)
	}
	return bytes
}

// Recipients returns the addresses in MAILTO.
func (v Variables) Recipients() []string {
	return strings.FieldsFunc(v["MAILTO"], func(r rune) bool { return strings.ContainsRune(","+blanks, r) })
}

var (
	// assignment matches NAME = VALUE. The name may be in quotes.
	assignment = regexp.MustCompile(`^("[^"=]+"|'[^'=]+'|[^\s"'=]+)[ \t]*=[ \t]*(.*)$`)
	// address matches what sendmail cannot take for an option, a file or a program.
	address = regexp.MustCompile(`^[\w[:^ascii:]][\w[:^ascii:].+=%@:!'/-]*$`)
	// expansion matches what a shell would replace in a value.
	expansion = regexp.MustCompile(`\$[{(]|(^|[:/])\$[A-Za-z_]|(^|:)~/`)
)

// parseVariable reads a line that is neither a comment nor a job.
func (p *parser) parseVariable(line string) {
	m := assignment.FindStringSubmatch(line)
	if m == nil {
		p.refuseLine(line)
		return
	}
	name, _ := unquote(m[1])
	written := strings.TrimRight(m[2], blanks)
	value, ok := unquote(written)
	if !ok {
		p.Refuse(p.line, "the value of %.64q starts with a quote, so the next such quote must end the line", name)
		return
	}
	if name == "LOGNAME" {
		p.Warn(p.line, "LOGNAME is ignored: it is always the name of the job's user")
		return
	}
	variables := Variables{}
	maps.Copy(variables, p.variables)
	variables[name] = value
	if len(variables) > maxVariables || variables.size() > maxVariablesSize {
		p.Refuse(p.line, "the variables exceed the limit of %d names or %d KiB", maxVariables, maxVariablesSize>>10)
		return
	}
	p.variables = variables
	p.checkVariable(name, value)
	if value == written && strings.Contains(value, " #") {
		p.Warn(p.line, "the # in the value of %.64q starts no comment, and is a part of the value", name)
	}
}

// refuseLine explains a line that has no meaning. It does not quote it: it may have a password.
func (p *parser) refuseLine(line string) {
	switch first, rest := cutWord(line); {
	case first == "export" && assignment.MatchString(rest):
		p.Refuse(p.line, "a crontab has no export; want NAME=VALUE")
	case line[0] == '-' && startsLikeJob(line[1:]):
		p.Refuse(p.line, "a - before the times is not supported; remove it")
	default:
		p.Refuse(p.line, "want a comment, NAME=VALUE, or times and a command, such as: 30 2 * * * backup")
	}
}

// unquote removes the quotes around a text. It returns false if they do not enclose all of it.
func unquote(text string) (plain string, ok bool) {
	if text == "" || text[0] != '"' && text[0] != '\'' {
		return text, true
	}
	plain, rest, closed := strings.Cut(text[1:], text[:1])
	return plain, closed && rest == ""
}

// checkVariable checks the variables that have a meaning for cron or for simba.
func (p *parser) checkVariable(name, value string) {
	if expansion.MatchString(value) {
		p.Warn(p.line, "$ and ~ in the value of %.64q are not expanded; write the value in full", name)
	}
	switch name {
	case "CRON_TZ":
		if value != "" && simba.CheckSchedule(simba.Cron("@daily", value)) != nil {
			p.Refuse(p.line, "unknown time zone %.64q in CRON_TZ; want a name such as Europe/Berlin or UTC", value)
			p.variables[name] = "UTC" // so that the jobs below do not repeat the error
		}
	case "TZ":
		if p.variables["CRON_TZ"] == "" {
			p.Warn(p.line, "TZ applies to the commands only; set CRON_TZ above it for the times of the jobs")
		}
	case "MAILTO":
		for _, recipient := range p.variables.Recipients() {
			if !address.MatchString(recipient) {
				p.Refuse(p.line, "invalid address %.64q in MAILTO; want addresses with commas between them", recipient)
			}
		}
	case "RANDOM_DELAY", "START_HOURS_RANGE":
		p.Warn(p.line, "%s does not delay the jobs; write a comment such as \"# simba: jitter=10m\" above each", name)
	case "SIMBA_STORE":
		p.Warn(p.line, "SIMBA_STORE in the file applies to the jobs only; give simba cron its store with --store")
	}
}
