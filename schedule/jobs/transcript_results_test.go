package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// showValue returns the lines of a transcript for the result of a call.
func showValue(value any) (lines []string) {
	v := reflect.ValueOf(value)
	switch {
	case value == nil, v.Kind() == reflect.Struct && v.IsZero():
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			lines = append(lines, showValue(v.Index(i).Interface())...)
		}
	case v.Type() == reflect.TypeFor[jobs.Job]():
		lines = showJob(value.(jobs.Job))
	default:
		lines = []string{show(v)}
	}
	return lines
}

// showJob returns a line with the state, one with the reason for it, and one with all else.
func showJob(j jobs.Job) []string {
	lines := []string{fmt.Sprintf("%s (%v): %v", j.Name, j.Kind, j.State)}
	if j.NeedsAttention() {
		lines[0] += ", needs attention"
	}
	if j.Reason != "" {
		lines = append(lines, "  because "+j.Reason)
	}
	if rest := showFields(reflect.ValueOf(j), "Kind", "Name", "State", "Reason"); rest != "" {
		lines = append(lines, "  "+rest)
	}
	return lines
}

func show(v reflect.Value) string {
	if t, ok := v.Interface().(time.Time); ok {
		return strings.TrimPrefix(t.Format("2006-01-02 15:04:05.999"), "2000-01-01 ")
	}
	if v.Kind() == reflect.Struct {
		return "{" + showFields(v) + "}"
	}
	return fmt.Sprint(v.Interface())
}

// showFields returns the fields of a struct that are not zero.
func showFields(v reflect.Value, except ...string) string {
	var parts []string
	for field, value := range v.Fields() {
		if !value.IsZero() && !slices.Contains(except, field.Name) {
			parts = append(parts, field.Name+"="+show(value))
		}
	}
	return strings.Join(parts, " ")
}

var errorKinds = map[string]error{
	"NotFound": jobs.ErrNotFound, "NoLeader": jobs.ErrNoLeader, "Busy": jobs.ErrBusy, "Invalid": jobs.ErrInvalid,
	"RunFailed": jobs.ErrRunFailed, "Unknown": simba.ErrUnknownOutcome, "Paused": simba.ErrPaused,
	"Canceled": context.Canceled,
}

// showError returns a line with the errors that err matches, and its text.
func showError(err error) []string {
	if err == nil {
		return nil
	}
	var kinds []string
	for name, kind := range errorKinds {
		if errors.Is(err, kind) {
			kinds = append(kinds, name)
		}
	}
	if _, ok := errors.AsType[*jobs.NotConfirmedError](err); ok {
		kinds = append(kinds, "NotConfirmed")
	}
	slices.Sort(kinds)
	const causes = ": it is frozen, or it holds the name as a lock or without a task"
	text := strings.ReplaceAll(err.Error(), causes, "...")
	if _, ok := errors.AsType[*simba.NotAcquiredError](err); ok {
		text, _, _ = strings.Cut(text, " (") // the rest depends on the time of the last attempt
	}
	return []string{fmt.Sprintf("%s: %s", strings.Join(append([]string{"error"}, kinds...), " "), text)}
}
