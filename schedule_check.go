package simba

import (
	"fmt"

	"github.com/simba-go/simba/internal/schedule"
)

// ScheduleError says what is wrong with a schedule. Its fields are the Name of the schedule, which
// may be empty, the Field that is wrong, and the Problem: the value, and what is expected.
type ScheduleError = schedule.Error

// ScheduleField is a part of a schedule that may be wrong: a string, one of the constants below.
type ScheduleField = schedule.Field

// The fields of a [ScheduleError].
const (
	// FieldWhen: the schedule does not say when to run.
	FieldWhen = schedule.FieldWhen
	// FieldInterval is the interval of [Every] or [Rate].
	FieldInterval = schedule.FieldInterval
	// FieldCron is the line of [Cron].
	FieldCron = schedule.FieldCron
	// FieldZone is the time zone of [Cron].
	FieldZone = schedule.FieldZone
	// FieldDelay is the duration of [InitialDelay].
	FieldDelay = schedule.FieldDelay
	// FieldJitter is the duration of [Jitter].
	FieldJitter = schedule.FieldJitter
	// FieldDurable is the option [Durable].
	FieldDurable = schedule.FieldDurable
	// FieldFunction is the function to run.
	FieldFunction = schedule.FieldFunction
	// FieldOption is an option that is nil.
	FieldOption = schedule.FieldOption
	// FieldAttempts is the first argument of [Retry].
	FieldAttempts = schedule.FieldAttempts
	// FieldBackoff is the second argument of [Retry].
	FieldBackoff = schedule.FieldBackoff
	// FieldRunTimeout is the duration of [RunTimeout].
	FieldRunTimeout = schedule.FieldRunTimeout
	// FieldStartWithin is the duration of [StartWithin].
	FieldStartWithin = schedule.FieldStartWithin
	// FieldRetryWithin is the duration of [RetryWithin].
	FieldRetryWithin = schedule.FieldRetryWithin
	// FieldDrain is the duration of [Drain].
	FieldDrain = schedule.FieldDrain
	// FieldLimit is an argument of [LimitRuns].
	FieldLimit = schedule.FieldLimit
)

// CheckSchedule returns the error that [Client.Schedule] would return for these arguments: nil, or
// one that holds a [*ScheduleError] for each field that is wrong.
func CheckSchedule(when When, opts ...ScheduleOption) error {
	_, err := newPlan("", when, opts)
	return err
}

func newPlan(name string, when When, opts []ScheduleOption) (*schedule.Plan, error) {
	o, optionsErr := applyScheduleOptions(name, opts)
	plan, err := schedule.NewPlan(name, schedule.When(when), o)
	return plan, joinErrors(optionsErr, err)
}

// planFor is newPlan with the defaults that the client's store allows.
func (c *Client) planFor(name string, when When, opts []ScheduleOption) (*schedule.Plan, error) {
	plan, err := newPlan(name, when, opts)
	if plan != nil {
		plan.ChooseDefaults(c.view.Load().ExtendedNotes)
	}
	return plan, err
}

func applyScheduleOptions(name string, opts []ScheduleOption) (scheduleOptions, error) {
	var o scheduleOptions
	var broken []error
	for i, opt := range opts {
		if opt == nil {
			broken = append(broken, &ScheduleError{
				Name: name, Field: FieldOption, Problem: fmt.Sprintf("number %d of %d is nil; leave it out", i+1, len(opts)),
			})
			continue
		}
		opt(&o)
	}
	return o, joinErrors(broken...)
}

func checkScheduleFunc(name string, fn TaskFunc) error {
	if fn != nil {
		return nil
	}
	const problem = "it is nil; want one that returns when its context is done"
	return &ScheduleError{Name: name, Field: FieldFunction, Problem: problem}
}
