package simba

import (
	"encoding/json"
	"time"

	"github.com/simba-go/simba/internal/redact/hide"
)

// MarshalText returns the name of the state, also for JSON.
func (s SessionState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// MarshalText returns the name of the status, also for JSON.
func (s Status) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// MarshalText returns the name of the state, also for JSON.
func (s GroupState) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// jsonRemaining is a duration that people and dashboards read.
type jsonRemaining struct {
	Remaining string  `json:"remaining"`
	Seconds   float64 `json:"remaining_seconds"`
}

func newJSONRemaining(d time.Duration) jsonRemaining {
	return jsonRemaining{readable(d), seconds(d)}
}

// readable returns a duration with as many digits as people read.
func readable(d time.Duration) string {
	if d >= time.Second || d <= -time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// seconds returns a duration in seconds, to the millisecond.
func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }

// wallTime returns nil for the zero time, so that JSON leaves it out.
func wallTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// list returns an empty slice for nil, so that JSON has [] and not null.
func list[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// MarshalJSON returns an object with states as words, and each duration as text and in seconds.
func (s Snapshot) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Label   string       `json:"label"`
		Store   string       `json:"store"`
		Session string       `json:"session"`
		State   SessionState `json:"state"`
		jsonRemaining
		Lease           string             `json:"lease"`
		LeaseSeconds    float64            `json:"lease_seconds"`
		Interval        string             `json:"interval"`
		IntervalSeconds float64            `json:"interval_seconds"`
		Leases          int                `json:"leases"`
		LastError       string             `json:"last_error"`
		Dropped         uint64             `json:"dropped_events"`
		Elections       []ElectionSnapshot `json:"elections"`
		Schedules       []ScheduleSnapshot `json:"schedules"`
		Groups          []GroupSnapshot    `json:"groups"`
		Locks           []LockSnapshot     `json:"locks"`
		CallError       string             `json:"call_error,omitempty"`
		Warnings        []StoreWarning     `json:"warnings,omitempty"`
		ConfigErrors    []ConfigError      `json:"config_errors,omitempty"`
		Hung            []HungFunction     `json:"hung,omitempty"`
	}{
		s.Label, s.Store, s.Session, s.State, newJSONRemaining(s.Remaining),
		readable(s.Lease), seconds(s.Lease), readable(s.Interval), seconds(s.Interval),
		s.Leases, hide.ErrorText(s.LastErr), s.Dropped, list(s.Elections), list(s.Schedules), list(s.Groups), list(s.Locks),
		hide.ErrorText(s.CallErr), s.Warnings, s.ConfigErrors, s.Hung,
	})
}

// MarshalJSON returns an object like that of [Snapshot].
func (s ElectionSnapshot) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Name   string `json:"name"`
		Status Status `json:"status"`
		Token  uint64 `json:"token"`
		jsonRemaining
		Cooldown        string  `json:"cooldown"`
		CooldownSeconds float64 `json:"cooldown_seconds"`
		Running         bool    `json:"running"`
		Restarts        int     `json:"restarts"`
		LastError       string  `json:"last_error"`
		Hanging         bool    `json:"hanging,omitempty"`
	}{
		s.Name, s.Status, s.Token, newJSONRemaining(s.Remaining), readable(s.Cooldown), seconds(s.Cooldown),
		s.Running, s.Restarts, hide.ErrorText(s.LastErr), s.Hanging,
	})
}

// MarshalJSON returns an object like that of [Snapshot]. It has no field for a time that is zero.
func (s ScheduleSnapshot) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Name        string     `json:"name"`
		Status      Status     `json:"status"`
		Token       uint64     `json:"token"`
		Running     bool       `json:"running"`
		Next        *time.Time `json:"next,omitempty"`
		Last        *time.Time `json:"last,omitempty"`
		Took        string     `json:"took"`
		TookSeconds float64    `json:"took_seconds"`
		Runs        int        `json:"runs"`
		Failed      int        `json:"failed"`
		Skipped     int        `json:"skipped"`
		LastError   string     `json:"last_error"`
		Tick        *time.Time `json:"tick,omitempty"`
		Attempt     int        `json:"attempt,omitempty"`
		LastSuccess *time.Time `json:"last_success,omitempty"`
		LastFailure *time.Time `json:"last_failure,omitempty"`
		Failure     string     `json:"failure,omitempty"`
		Due         *time.Time `json:"due,omitempty"`
		Paused      bool       `json:"paused,omitempty"`
		Waiting     bool       `json:"waiting,omitempty"`
	}{
		s.Name, s.Status, s.Token, s.Running, wallTime(s.Next), wallTime(s.Last), readable(s.Took), seconds(s.Took),
		s.Runs, s.Failed, s.Skipped, hide.ErrorText(s.LastErr),
		wallTime(s.Tick.Time), s.Tick.Attempt, wallTime(s.LastSuccess), wallTime(s.LastFailure), hide.Text(s.Failure), wallTime(s.Due), s.Paused,
		s.Waiting,
	})
}

// MarshalJSON returns an object like that of [Snapshot].
func (s GroupSnapshot) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Name       string     `json:"name"`
		State      GroupState `json:"state"`
		Partitions int        `json:"partitions"`
		Members    int        `json:"members"`
		Owned      []int      `json:"owned"`
		Wanted     []int      `json:"wanted"`
		LastError  string     `json:"last_error"`
	}{s.Name, s.State, s.Partitions, s.Members, list(s.Owned), list(s.Wanted), hide.ErrorText(s.LastErr)})
}

// MarshalJSON returns an object like that of [Snapshot].
func (s LockSnapshot) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Name  string `json:"name"`
		Token uint64 `json:"token"`
		jsonRemaining
		Kind  string `json:"kind,omitempty"`
		Count int    `json:"count,omitempty"`
	}{s.Name, s.Token, newJSONRemaining(s.Remaining), s.Kind, s.Count})
}
