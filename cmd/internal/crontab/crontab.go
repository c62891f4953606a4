// Package crontab reads a crontab as crontab(5) of Debian describes it, and gives each job a name.
// The result depends only on the text and the [Config], so all machines get the same jobs.
//
// docs/cron.md compares simba cron with Debian's cron. These unusual cases differ too:
//   - CRLF, a byte order mark, a missing last line end, A= and a command above 1,000 bytes work.
//     Debian's cron puts a CR into the command, or does not run the line.
//   - A=" b " keeps its last blank, and A="'b'" its inner quotes, as crontab(5) says.
//   - An empty command, a SHELL that is not an absolute path, and =b are errors.
//   - A job of simba's own user has the groups of simba, and not those of that user.
//   - If HOME is not a folder that the user can enter, the job fails if the file has set HOME, and
//     otherwise runs in /. Debian's cron runs it in its spool folder.
//   - MAILTO=a, b mails both addresses; Debian's cron sends no mail.
//   - A mail does not have the environment in its header, and the lines of standard output and
//     standard error may be in a different order.
package crontab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule"
)

// Limits of a crontab.
const (
	MaxSize = 1 << 20 // bytes
	MaxJobs = 10_000
	maxLine = 64 << 10 // bytes; Linux takes 128 KiB for one argument of a program
)

// Config says how to read a crontab.
type Config struct {
	// System means that each job has a user before its command, as in /etc/cron.d.
	System bool
	// Named means that the user has given the crontab a name, which keeps its jobs apart from those
	// of other crontabs. The names of the jobs then do not depend on the variables.
	Named bool
	// Failover chooses [Job.FailoverName] as the name of each job.
	Failover bool
	// Zone returns the time zone of jobs without CRON_TZ. It is called for each such job.
	Zone func() (string, error)
	// Defaults are the options of jobs whose comment does not set them.
	Defaults Options
}

// A Job is a line that runs a command.
type Job struct {
	Line      int       // counts from 1
	Name      string    // unique in the crontab
	IsNamed   bool      // the comment above has given it Name
	Times     string    // the cron expression, with one space between its fields
	Zone      string    // empty for @reboot
	User      string    // empty unless Config.System is set
	Command   string    // for the shell
	Input     string    // for standard input
	Variables Variables // that the lines above have set
	Options   Options   // from the comment above, or else Config.Defaults

	// Name is one of these two. They differ if the job has the folder of a release.
	SpreadName, FailoverName string

	plan *schedule.Plan // nil for @reboot
}

// AtStart reports whether the job is an @reboot line, which has no schedule.
func (j *Job) AtStart() bool { return strings.EqualFold(j.Times, "@reboot") }

// When returns the times of a job that is not [Job.AtStart].
func (j *Job) When() simba.When { return simba.Cron(j.Times, j.Zone) }

// Plan returns the times and options of a job that is not [Job.AtStart].
func (j *Job) Plan() *schedule.Plan { return j.plan }

// Next returns the first tick after t, or the zero time if there is none.
func (j *Job) Next(t time.Time) time.Time {
	if j.plan == nil {
		return time.Time{}
	}
	tick, ok := j.plan.Next(schedule.Moment(t.UnixNano()))
	zone, err := time.LoadLocation(j.Zone)
	if !ok || err != nil {
		return time.Time{}
	}
	return time.Unix(0, int64(tick)).In(zone)
}

// A Problem is an error or a warning. It quotes no command and no value that may be a password.
type Problem struct {
	Line int    // 0 if it is about the whole file
	Text string // one line
}

// In returns the problem as FILE:LINE: TEXT.
func (p Problem) In(file string) string {
	if p.Line == 0 {
		return file + ": " + p.Text
	}
	return fmt.Sprintf("%s:%d: %s", file, p.Line, p.Text)
}

// A Crontab is the content of a file. It must not be run if it has errors.
type Crontab struct {
	Jobs     []*Job    // without those that have errors
	Errors   []Problem // in the order of their lines
	Warnings []Problem // in the order of their lines
}

// Refuse adds an error.
func (c *Crontab) Refuse(line int, format string, args ...any) {
	c.Errors = insert(c.Errors, Problem{line, fmt.Sprintf(format, args...)})
}

// Warn adds a warning.
func (c *Crontab) Warn(line int, format string, args ...any) {
	c.Warnings = insert(c.Warnings, Problem{line, fmt.Sprintf(format, args...)})
}

// insert keeps problems in the order of their lines.
func insert(problems []Problem, p Problem) []Problem {
	i, _ := slices.BinarySearchFunc(problems, p.Line+1, func(q Problem, line int) int {
		return cmp.Compare(q.Line, line)
	})
	return slices.Insert(problems, i, p)
}

// parser is the state between two lines.
type parser struct {
	Crontab
	config    Config
	line      int
	variables Variables
	comment   comment // for the next job
}

// Parse reads a crontab. It continues after an error, so that the user sees all of them.
func Parse(text []byte, config Config) *Crontab {
	p := &parser{config: config}
	for i, line := range p.splitLines(string(text)) {
		p.line = i + 1
		if len(p.Jobs) > MaxJobs {
			break
		}
		p.parseLine(strings.TrimLeft(line, blanks+byteOrderMark))
	}
	if len(p.Jobs) > MaxJobs {
		p.Refuse(p.Jobs[MaxJobs].Line, "the file has more than %d jobs; split it", MaxJobs)
	}
	p.dropComment()
	p.nameJobs()
	if len(p.Jobs) == 0 && len(p.Errors) == 0 {
		p.Warn(0, "the file has no jobs")
	}
	return &p.Crontab
}

const (
	blanks        = " \t"
	byteOrderMark = "\ufeff" // also within a file that was joined from several
)

// splitLines returns the lines without their ends, or none if the text cannot be a crontab.
func (p *parser) splitLines(text string) []string {
	switch {
	case len(text) > MaxSize:
		p.Refuse(0, "the file is larger than %d MiB; split it", MaxSize>>20)
		return nil
	case strings.Contains(text, "\x00"):
		before, _, _ := strings.Cut(text, "\x00")
		p.Refuse(1+strings.Count(before, "\n"), "the line has a zero byte; want a text file in UTF-8")
		return nil
	case !strings.Contains(text, "\n"):
		return strings.Split(text, "\r")
	}
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, "\r")
	}
	return lines
}

func (p *parser) parseLine(line string) {
	switch {
	case len(line) > maxLine:
		p.Refuse(p.line, "the line is longer than %d KiB; put the command into a script", maxLine>>10)
	case strings.TrimSpace(line) == "":
		p.dropComment()
	case line[0] == '#':
		p.parseComment(strings.TrimLeft(line, "#"+blanks))
	case startsLikeJob(line) && !assignment.MatchString(line):
		p.parseJob(line)
	default:
		p.dropComment()
		p.parseVariable(line)
	}
}

func startsLikeJob(line string) bool { return strings.IndexAny(line, "0123456789*?@") == 0 }

// cutWord returns the first word of text, and what follows the blanks after it.
func cutWord(text string) (word, rest string) {
	end := strings.IndexAny(text, blanks)
	if end < 0 {
		return text, ""
	}
	return text[:end], strings.TrimLeft(text[end:], blanks)
}
