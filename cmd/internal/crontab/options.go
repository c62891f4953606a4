package crontab

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/schedule/durations"
)

// Options are the options of a job's schedule. Zero means that an option is not used.
type Options struct {
	Attempts    int           // see [simba.Retry]
	Backoff     time.Duration // needs Attempts; zero means ten seconds
	RetryWithin time.Duration // see [simba.RetryWithin]
	RunTimeout  time.Duration // see [simba.RunTimeout]
	StartWithin time.Duration // see [simba.StartWithin]
	Jitter      time.Duration // see [simba.Jitter]
	Drain       time.Duration // see [simba.Drain]
	Exclusive   bool          // see [Options.IsExclusive]
	// Reliable lets the parser choose Attempts and Backoff; see [simba.Reliable]. It keeps Drain,
	// because simba cron waits far longer for a run by default.
	Reliable bool

	areAttemptsChosen bool // by Reliable
}

// IsExclusive reports whether the line must not overlap with itself, even with --failover.
func (o Options) IsExclusive() bool { return o.Exclusive || o.Attempts > 1 }

// defaultBackoff is that of simba schedule.
const defaultBackoff = 10 * time.Second

// ForSchedule returns the options of a durable schedule.
func (o Options) ForSchedule() []simba.ScheduleOption {
	options := []simba.ScheduleOption{
		simba.Durable(), simba.RetryWithin(o.RetryWithin), simba.RunTimeout(o.RunTimeout),
		simba.StartWithin(o.StartWithin), simba.Jitter(o.Jitter), simba.Drain(o.Drain),
	}
	switch hasRetry := (o.Attempts != 0 || o.Backoff != 0) && !o.areAttemptsChosen; {
	case o.Reliable && hasRetry:
		options = append(options, simba.Reliable(), simba.Retry(o.Attempts, o.Backoff))
	case o.Reliable:
		options = append(options, simba.Reliable())
	case hasRetry:
		options = append(options, simba.Retry(o.Attempts, cmp.Or(o.Backoff, defaultBackoff)))
	}
	return options
}

// Values returns the options that are used, by their names in a comment.
func (o Options) Values() map[string]string {
	values := map[string]string{}
	if o.Attempts != 0 {
		values["attempts"] = strconv.Itoa(o.Attempts)
	}
	if o.Exclusive {
		values["exclusive"] = "true"
	}
	if o.Reliable {
		values["reliable"] = "true"
	}
	for name, d := range o.durations() {
		if *d != 0 {
			values[name] = d.String()
		}
	}
	return values
}

// durations returns the options that are durations. They are named as the flags of simba schedule.
func (o *Options) durations() map[string]*time.Duration {
	return map[string]*time.Duration{
		"backoff": &o.Backoff, "retry-within": &o.RetryWithin, "run-timeout": &o.RunTimeout,
		"start-within": &o.StartWithin, "jitter": &o.Jitter, "drain": &o.Drain,
	}
}

const optionNames = "name, reliable, attempts, backoff, retry-within, run-timeout, start-within, jitter, drain or exclusive"

var optionOfField = map[simba.ScheduleField]string{
	simba.FieldAttempts: "attempts", simba.FieldBackoff: "backoff", simba.FieldRetryWithin: "retry-within",
	simba.FieldRunTimeout: "run-timeout", simba.FieldStartWithin: "start-within", simba.FieldJitter: "jitter",
	simba.FieldDrain: "drain", simba.FieldCron: "times",
}

// comment holds what the comments "# simba: KEY=VALUE ..." have said about the next job.
type comment struct {
	line    int // of the first one; 0 if there is none
	name    string
	options []func(*Options)
}

func (c *comment) clear() { *c = comment{} }

var (
	optionComment = regexp.MustCompile(`(?i)^simba[ \t]*:(.*)$`)
	missingColon  = regexp.MustCompile(`(?i)^simba[ \t]+(reliable$|(reliable[ \t]+)?[a-z-]+=)`)
	disabledJob   = regexp.MustCompile(`^(@[a-z]+[ \t]|([*?0-9]\S*[ \t]+){2}(\S+[ \t]+){3})`)
)

// parseComment reads the text after a #.
func (p *parser) parseComment(text string) {
	switch m := optionComment.FindStringSubmatch(text); {
	case m != nil:
		p.comment.line = cmp.Or(p.comment.line, p.line)
		for _, option := range strings.Fields(m[1]) {
			if err := p.comment.set(option); err != nil {
				p.Refuse(p.line, "%v", err)
				return
			}
		}
	case missingColon.MatchString(text):
		p.Warn(p.line, `this comment sets no options; write "# simba:" with a colon`)
	case disabledJob.MatchString(text):
		p.comment.clear() // its name must not pass to the next job
	}
}

// dropComment discards options that no job follows.
func (p *parser) dropComment() {
	if p.comment.line != 0 {
		p.Warn(p.comment.line, "these options are ignored; put them directly above the line of their job")
	}
	p.comment.clear()
}

// set reads one KEY=VALUE.
func (c *comment) set(option string) error {
	key, value, _ := strings.Cut(option, "=")
	value, _ = unquote(value)
	switch {
	case key == "name":
		c.name = value
		return CheckName(value)
	case key == "exclusive":
		exclusive, err := parseSwitch(key, value)
		if err != nil {
			return err
		}
		c.options = append(c.options, func(o *Options) { o.Exclusive = exclusive })
	case key == "reliable":
		reliable, err := parseSwitch(key, value)
		if err != nil {
			return err
		}
		c.options = append(c.options, func(o *Options) { o.Reliable = reliable })
	case key == "attempts":
		n, err := strconv.Atoi(value)
		if err != nil || n < 1 {
			return fmt.Errorf("attempts: invalid number %.64q: want 1 or more, as in attempts=3", value)
		}
		c.options = append(c.options, func(o *Options) { o.Attempts = n })
	case new(Options).durations()[key] != nil:
		d, err := durations.Parse(value)
		if err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		c.options = append(c.options, func(o *Options) { *o.durations()[key] = d })
	default:
		return fmt.Errorf("unknown option %.64q; want KEY=VALUE with the key %s", key, optionNames)
	}
	return nil
}

// parseSwitch reads the value of an option that is true if it stands alone.
func parseSwitch(key, value string) (bool, error) {
	on, err := strconv.ParseBool(cmp.Or(value, "true"))
	if err != nil {
		return false, fmt.Errorf("%s: invalid value %.64q: want true or false", key, value)
	}
	return on, nil
}
