package week_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/simba-go/simba/observe"
)

// alarm is a warning or an error in the log, or an event that an alert rule counts.
type alarm struct {
	at      time.Time
	process string
	level   slog.Level
	text    string
	attrs   map[string]slog.Value
}

func (a alarm) String() string { return fmt.Sprintf("%v %s %v", a.level, a.text, a.attrs) }

// attr returns the text of an attribute, or "".
func (a alarm) attr(key string) string {
	if v, ok := a.attrs[key]; ok {
		return v.String()
	}
	return ""
}

// tick returns the tick that the alarm is about, or the zero time.
func (a alarm) tick() time.Time {
	t, _ := a.attrs["tick"].Any().(time.Time)
	return t
}

// monitor takes the log and the events of one process.
type monitor struct {
	w       *world
	process string
	alive   context.Context
}

func (m *monitor) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }
func (m *monitor) WithAttrs([]slog.Attr) slog.Handler               { return m }
func (m *monitor) WithGroup(string) slog.Handler                    { return m }

func (m *monitor) Handle(_ context.Context, r slog.Record) error {
	if r.Level >= slog.LevelInfo {
		attrs := make(map[string]slog.Value)
		for a := range r.Attrs {
			attrs[a.Key] = a.Value
		}
		m.report(alarm{r.Time, m.process, r.Level, r.Message, attrs})
	}
	return nil
}

// count takes the events from which package metrics computes the counters of its alert rules. That
// package is a separate module, which this one cannot import.
func (m *monitor) count(r observe.Record) {
	alert := ""
	switch e := r.Event.(type) {
	case observe.Elected:
		m.w.do(func() { m.w.elections = append(m.w.elections, electionWon{r.Name, m.process, time.Now()}) })
	case observe.RunEnded:
		if e.Err != nil && !e.Stopped {
			alert = "SimbaRunsFail"
		}
	case observe.TaskEnded:
		if e.Err != nil {
			alert = "SimbaTaskKeepsFailing"
		}
	case observe.Revoked:
		if !e.Reason.Voluntary() {
			alert = "SimbaTermsLost"
		}
	case observe.TickAbandoned, observe.TickMissed, observe.TickLost:
		alert = "SimbaTickAbandoned"
	case observe.CallFailed, observe.RequestsFailed, observe.NoteFailed:
		alert = "SimbaStoreCallsFail"
	case observe.RunInterrupted:
		alert = "SimbaRunInterrupted"
	case observe.TaskOverrunning:
		alert = "SimbaTaskOverran"
	}
	if alert != "" {
		attrs := map[string]slog.Value{"name": slog.StringValue(r.Name), "event": slog.AnyValue(r.Event)}
		m.report(alarm{r.Time, m.process, slog.LevelWarn, alert, attrs})
	}
}

func (m *monitor) report(a alarm) {
	m.w.do(func() {
		if m.alive.Err() != nil {
			return
		}
		if a.level < slog.LevelWarn && strings.HasPrefix(a.attr("name"), "poll") {
			return // frequent jobs would fill the story, and prevent each rest
		}
		m.w.tell(m.process, "%v", a)
		if a.attr("reason") == "STOPPED" && strings.HasPrefix(a.attr("name"), "exports.") {
			m.w.stayAwake(m.w.renewInterval()*3/2 + time.Second) // the next round of the set may mark it
			m.w.stayAwake(lateTickDelay + m.w.renewInterval())   // its next version may have a late tick
		}
		if a.level >= slog.LevelWarn {
			m.w.stayAwake(4*backoff + m.w.renewInterval())
			m.w.judgeAlarm(a)
			m.w.alarms = append(m.w.alarms, a)
		}
	})
}
