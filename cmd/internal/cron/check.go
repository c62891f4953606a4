package cron

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/cmd/internal/listing"
)

const differences = "note: unlike cron, simba spreads the lines over the machines, lets no line overlap with itself, " +
	"and stops a run that loses its lease; --failover runs the file as cron does"

// Print writes the jobs with their next runs after now, and the warnings, for people.
func (t *Table) Print(w io.Writer, now time.Time) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	if len(t.Jobs) > 0 {
		fmt.Fprintln(table, "LINE\tNAME\tTIMES\tNEXT RUN\tCOMMAND")
	}
	for _, j := range t.Jobs {
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\n", j.Line, listing.Printable(t.nameOf(j)), j.Times, nextRun(j, now), t.summary(j))
	}
	if len(t.Jobs) > 0 && len(t.Warnings) > 0 {
		fmt.Fprintln(table)
	}
	for _, warning := range t.describe(t.Warnings) {
		fmt.Fprintln(table, "warning: "+warning)
	}
	if len(t.Jobs) > 0 && !t.file.Failover {
		fmt.Fprintln(table, "\n"+differences)
	}
	if notes := t.notes(); len(notes) > 0 {
		fmt.Fprintln(table, "\nnote: "+strings.Join(t.describe(notes), "\nnote: "))
	}
	return table.Flush()
}

// notes says what the jobs would silently lose in a move from cron to --failover.
func (t *Table) notes() (notes []crontab.Problem) {
	if !t.file.Failover {
		return nil
	}
	if j := t.firstWithout("MAILTO"); j != nil {
		notes = append(notes, crontab.Problem{Line: j.Line, Text: "without MAILTO, cron mails the output to the user, " +
			`but simba only logs it; set MAILTO above the line, or MAILTO="" for no mail`})
	}
	keepsLocale := slices.Contains(t.file.KeepEnv, "LANG") || slices.Contains(t.file.KeepEnv, "LC_ALL")
	if j := t.firstWithout("LANG", "LC_ALL"); j != nil && !keepsLocale {
		notes = append(notes, crontab.Problem{Line: j.Line, Text: "cron passes the machine's LANG, " +
			"but simba does not; set it above the line, as in LANG=C.UTF-8"})
	}
	return notes
}

// firstWithout returns the first job for which the file sets none of the variables, or nil.
func (t *Table) firstWithout(variables ...string) *crontab.Job {
	for _, j := range t.Jobs {
		isSet := func(name string) bool {
			_, ok := j.Variables[name]
			return ok
		}
		if !slices.ContainsFunc(variables, isSet) {
			return j
		}
	}
	return nil
}

func nextRun(j *crontab.Job, now time.Time) string {
	switch next := j.Next(now); {
	case j.AtStart():
		return "at each start, on each machine"
	case next.IsZero():
		return "on request"
	case next.Second() != 0:
		return next.Format("Mon 2006-01-02 15:04:05 ") + j.Zone
	default:
		return next.Format("Mon 2006-01-02 15:04 ") + j.Zone
	}
}

// summary returns the command of a job, after its user and the options that its comment has set.
func (t *Table) summary(j *crontab.Job) string {
	var notes []string
	if j.User != "" {
		notes = append(notes, "as "+displayed(j.User))
	}
	options, defaults := j.Options.Values(), t.file.Defaults.Values()
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if options[name] != defaults[name] {
			notes = append(notes, name+"="+options[name])
		}
	}
	if j.Input != "" {
		notes = append(notes, "with input")
	}
	if len(notes) == 0 {
		return displayed(j.Command)
	}
	return "(" + strings.Join(notes, ", ") + ") " + displayed(j.Command)
}

type jsonTable struct {
	File     string        `json:"file"`
	Jobs     []jsonJob     `json:"jobs"`
	Warnings []jsonProblem `json:"warnings"`
	Errors   []jsonProblem `json:"errors"`
	Notes    []jsonProblem `json:"notes,omitempty"`
	// StartRefused says that a start with the same flags, user and machine would fail.
	StartRefused bool `json:"start_refused,omitempty"`
	// RunsRefused says that each run of some job would fail, because it cannot enter its HOME.
	RunsRefused bool `json:"runs_refused,omitempty"`
}

type jsonJob struct {
	Line    int               `json:"line"`
	Name    string            `json:"name"`
	Times   string            `json:"times"`
	Zone    string            `json:"zone,omitempty"`
	Next    time.Time         `json:"next,omitzero"`
	User    string            `json:"user,omitempty"`
	Command string            `json:"command"`
	Input   string            `json:"input,omitempty"`
	Options map[string]string `json:"options,omitempty"`
}

type jsonProblem struct {
	Line int    `json:"line,omitempty"`
	Text string `json:"text"`
}

// PrintJSON is like Print, for programs. It includes the errors.
func (t *Table) PrintJSON(w io.Writer, now time.Time) error {
	out := jsonTable{File: t.file.Path, Jobs: []jsonJob{}, Warnings: toJSON(t.Warnings), Errors: toJSON(t.Errors)}
	out.Notes, out.StartRefused = toJSON(t.notes()), t.startRefused || len(t.Errors) > 0
	out.RunsRefused = t.runsRefused
	for _, j := range t.Jobs {
		row := jsonJob{
			Line: j.Line, Name: t.nameOf(j), Times: j.Times, Zone: j.Zone, Next: j.Next(now), User: j.User,
			Command: withoutPasswords(j.Command), Input: withoutPasswords(j.Input),
		}
		if !j.AtStart() {
			row.Options = j.Options.Values()
		}
		out.Jobs = append(out.Jobs, row)
	}
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(out); err != nil {
		return err
	}
	_, err := io.WriteString(w, highControl.ReplaceAllStringFunc(text.String(), func(c string) string {
		return fmt.Sprintf(`\u%04x`, []rune(c)[0])
	}))
	return err
}

// highControl matches the control characters that package json does not escape.
var highControl = regexp.MustCompile(`[\x7f-\x9f]`)

func toJSON(problems []crontab.Problem) []jsonProblem {
	out := []jsonProblem{}
	for _, p := range problems {
		out = append(out, jsonProblem(p))
	}
	return out
}
