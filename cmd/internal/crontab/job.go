package crontab

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/simba-go/simba/internal/schedule"
)

// timeField matches a word that is a field of a cron expression, and no command.
var timeField = regexp.MustCompile(`^[*?0-9][*?0-9,/-]*$`)

// parseJob reads a line that starts with times.
func (p *parser) parseJob(line string) {
	comment, errorsBefore := p.comment, len(p.Errors)
	p.comment.clear()
	j := &Job{Line: p.line, Name: comment.name, IsNamed: comment.name != "", Variables: p.variables, Options: p.config.Defaults}
	for _, set := range comment.options {
		set(&j.Options)
	}
	j.Times, line = cutTimes(line)
	if next, _ := cutWord(line); timeField.MatchString(next) {
		p.Refuse(p.line, "%q follows the times; want five fields without seconds or years, or \"@every 30s\"", next)
		return
	}
	if p.config.System {
		j.User, line = cutWord(line)
	}
	j.Command, j.Input = splitInput(line)
	switch {
	case strings.ContainsFunc(j.Times, isUnusualSpace):
		p.Refuse(p.line, "the times contain an invisible character, such as a no-break space; want spaces or tabs")
	case strings.TrimSpace(j.Command) == "" && p.config.System:
		p.Refuse(p.line, "the line is incomplete; want five fields of times, a user and a command")
	case strings.TrimSpace(j.Command) == "":
		p.Refuse(p.line, "the line is incomplete; want five fields of times and a command")
	case j.AtStart() && len(comment.options) > 0:
		p.Refuse(p.line, "@reboot takes no options other than name, because it has no schedule")
	case j.Options.Backoff != 0 && j.Options.Attempts == 0:
		p.Refuse(p.line, "backoff needs attempts, even with reliable; add attempts=N, or remove backoff")
	case !j.AtStart():
		p.planJob(j)
	}
	if len(p.Errors) == errorsBefore {
		p.warnAboutCommand(j)
		p.Jobs = append(p.Jobs, j)
	}
}

func isUnusualSpace(r rune) bool { return r != ' ' && (unicode.IsSpace(r) || !unicode.IsGraphic(r)) }

// cutTimes returns the cron expression at the start of line, and the rest.
func cutTimes(line string) (times, rest string) {
	count := 5
	if first, _ := cutWord(line); strings.EqualFold(first, "@every") {
		count = 2
	} else if first[0] == '@' {
		count = 1
	}
	fields := make([]string, count)
	for i := range fields {
		fields[i], line = cutWord(line)
	}
	return strings.Join(fields, " "), line
}

// planJob chooses the zone of a job, and checks its times and options.
func (p *parser) planJob(j *Job) {
	j.Zone = j.Variables["CRON_TZ"]
	if j.Zone == "" {
		var err error
		if j.Zone, err = p.config.Zone(); err != nil {
			p.Refuse(p.line, "%v", err)
			return
		}
	}
	var options schedule.Options
	for _, set := range j.Options.ForSchedule() {
		set(&options)
	}
	var err error
	if j.plan, err = schedule.NewPlan("", schedule.Cron(j.Times, j.Zone), options); err != nil {
		p.refuseSchedule(err)
		return
	}
	if j.Options.Reliable {
		j.Options.areAttemptsChosen = j.Options.Attempts == 0
		j.Options.Attempts, j.Options.Backoff = j.plan.Attempts, j.plan.Backoff
	}
	if j.Times[0] == '@' {
		return // the next run shows how @every counts
	}
	for _, reading := range j.plan.Warnings() {
		p.Warn(p.line, "%s", reading)
	}
	if span := wrappingRange(j.Times); span != "" {
		p.Warn(p.line, "the range %q wraps around, whereas in Debian's cron it matches nothing", span)
	}
}

// refuseSchedule adds an error for each problem in an error of [schedule.NewPlan].
func (p *parser) refuseSchedule(err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, err := range joined.Unwrap() {
			p.refuseSchedule(err)
		}
	} else if e, ok := errors.AsType[*schedule.Error](err); ok {
		p.Refuse(p.line, "%s: %s", cmp.Or(optionOfField[e.Field], string(e.Field)), e.Problem)
	} else {
		p.Refuse(p.line, "%v", err)
	}
}

var (
	valueRange = regexp.MustCompile(`(\w+)-(\w+)`)
	weekdays   = strings.Fields("sun mon tue wed thu fri sat")
	months     = strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")
)

// wrappingRange returns a range of a valid expression that ends before it starts, or "".
func wrappingRange(times string) string {
	for _, m := range valueRange.FindAllStringSubmatch(times, -1) {
		if fieldValue(m[1]) > fieldValue(m[2]) {
			return m[0]
		}
	}
	return ""
}

// fieldValue returns the number of a value, a weekday or a month, and 0 for other words.
func fieldValue(word string) int {
	if n, err := strconv.Atoi(word); err == nil {
		return n
	}
	short := strings.ToLower(word[:min(3, len(word))])
	return max(slices.Index(weekdays, short), slices.Index(months, short)+1)
}
