package eventlog

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/simba-go/simba/internal/redact/hide"
	"github.com/simba-go/simba/observe"
)

// eventLog logs the events that an operator wants to read. Its methods run on the goroutine of a [receiver], except
// for wants.
type eventLog struct {
	enabled  func(context.Context, slog.Level) bool // of the user's logger
	handler  *eventHandler
	log      *slog.Logger // logs to handler
	warnings warningLimiter
	named    namedRecords
	outage   outage
	// expiriesUntil is how long after an outage that has ended the session other holders may expire
	// for the same reason.
	expiriesUntil time.Time
}

// eventHandler gives the lines about an event the time of the event, and says to which group it belongs.
type eventHandler struct {
	slog.Handler
	about  observe.Record
	bursts bursts
}

// Handle implements [slog.Handler].
func (h *eventHandler) Handle(ctx context.Context, r slog.Record) error {
	r.Time = h.about.Time
	if h.about.Group != "" {
		r.AddAttrs(slog.String("group", h.about.Group))
	}
	return h.bursts.write(ctx, withoutSecrets(r), h.about)
}

// withoutSecrets cleans the errors and the values of panics in a line.
func withoutSecrets(r slog.Record) slog.Record {
	clean := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for a := range r.Attrs {
		if err, ok := a.Value.Any().(error); ok {
			a = slog.Any(a.Key, hide.Clean(err))
		} else if a.Key == "panic" || a.Key == "event" {
			text := fmt.Sprintf("%+v", a.Value.Any())
			if cleaned := hide.Text(text); cleaned != text {
				a = slog.String(a.Key, cleaned)
			}
		}
		clean.AddAttrs(a)
	}
	return clean
}

// newEventLog returns a log that calls wake when it needs the event [burstOver].
func newEventLog(logger *slog.Logger, wake func()) *eventLog {
	h := &eventHandler{Handler: logger.Handler()}
	h.bursts = bursts{out: h.Handler, wake: wake, largeSets: make(map[string]bool)}
	return &eventLog{enabled: logger.Enabled, handler: h, log: slog.New(h), warnings: warningLimiter{clientWide: {}}}
}

// wants reports whether there is a line for an event. The actors call it, so that frequent events cost them little.
func (l *eventLog) wants(kind observe.Kind, e observe.Event) bool {
	switch e := e.(type) {
	case observe.Attempted, observe.Released, observe.HandoverStarted, observe.TaskStarted, observe.RunStarted:
		return false
	case observe.Elected:
		return kind != observe.KindLock || l.wantsDebug()
	case observe.Revoked:
		return kind != observe.KindLock || !e.Reason.Voluntary() || l.wantsDebug()
	}
	return true
}

func (l *eventLog) wantsDebug() (yes bool) {
	RecoverPanic(func() { yes = l.enabled(context.Background(), slog.LevelDebug) })
	return yes
}

// receive logs one event. A panic of the user's logger has no effect.
func (l *eventLog) receive(r observe.Record) {
	l.handler.about = r
	RecoverPanic(func() { l.event(r) })
}

// event offers r to each topic. At most one has a line for it.
func (l *eventLog) event(r observe.Record) {
	l.clientEvent(r)
	l.handler.bursts.follow(r.Event) // after the last lines of a client that has closed
	l.sessionEvent(r)
	l.leaseEvent(r)
	l.crashEvent(r)
	l.scheduleEvent(r)
	l.setEvent(r)
	l.requestEvent(r)
}

// RecoverPanic calls f and returns the value of its panic, or nil. The user's logger and event
// functions run in it, so that they cannot end the program.
func RecoverPanic(f func()) (value any) {
	defer func() { value = recover() }()
	f()
	return nil
}
