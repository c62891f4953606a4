package metrics

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/client/taskresult"
	"github.com/simba-go/simba/observe"
)

// Option configures [Register].
type Option func(*meter)

// WithMeterProvider sets the provider, by default that of otel.GetMeterProvider. It must allow as many series per metric as
// there are elections; see WithCardinalityLimit of the OpenTelemetry SDK, whose default is 2,000.
func WithMeterProvider(p metric.MeterProvider) Option { return func(m *meter) { m.provider = p } }

// LockPrefixes sets how locks are named in metrics: a lock whose name begins with one of the prefixes counts under the
// longest such prefix, and all others count together as "other". So locks like order-1, order-2 and so on need one series.
func LockPrefixes(prefixes ...string) Option { return func(m *meter) { m.lockPrefixes = prefixes } }

// Register measures a client until it is closed. The error is [simba.ErrClosed], or one of the meter provider.
func Register(c *simba.Client, options ...Option) error {
	m := &meter{
		client: c, provider: otel.GetMeterProvider(), system: systemName(c.SessionSnapshot().Store),
		series: make(map[seriesKey]metric.MeasurementOption), handovers: make(map[termKey]handover),
		terms: make(map[termKey]bool), failed: make(map[termKey]metric.MeasurementOption),
		names: nameBudget{size: maxNames}, transients: transients{jobs: make(map[string]*transientJob)},
	}
	for _, o := range options {
		o(m)
	}
	if err := m.create(); err != nil {
		return err
	}
	if err := c.Subscribe(m.record); err != nil {
		return errors.Join(err, m.unregister())
	}
	access.Of(c).ObserveWaits(m.recordWait)
	return nil
}

// recordWait measures a call for a lock, a permit or a limiter, on the goroutine of that call.
func (m *meter) recordWait(w access.Wait) {
	if w.Limiter != "" {
		series := seriesKey{keys: limiterKeys, values: [maxKeys]string{w.Limiter, string(w.Outcome)}}
		m.limiterWait.Record(background, w.Took.Seconds(), series.option())
		return
	}
	series := seriesKey{keys: waitKeys, values: [maxKeys]string{w.Kind, w.Refusal}}
	m.lockWait.Record(background, w.Took.Seconds(), series.option())
}

// systemName returns the name of a store in OpenTelemetry's conventions.
func systemName(store string) string {
	if store == "postgres" {
		return "postgresql"
	}
	return store
}

// meter measures one client. Its methods run on the goroutine that gets the events, except for recordWait and those that observe.
type meter struct {
	client       *simba.Client
	provider     metric.MeterProvider
	lockPrefixes []string
	system       string
	names        nameBudget
	transients   transients
	instruments
	gauges    metric.Registration
	twins     metric.Registration
	series    map[seriesKey]metric.MeasurementOption
	handovers map[termKey]handover                 // under way
	terms     map[termKey]bool                     // that have not ended, except for locks; a task may return later
	failed    map[termKey]metric.MeasurementOption // the terms that count in failedTasks
}

type termKey struct {
	name  string
	token uint64
}

type handover struct {
	began    time.Time
	timedOut bool
}

// record measures an event.
func (m *meter) record(r observe.Record) {
	m.recordTime(r)
	switch e := r.Event.(type) {
	case observe.Renewed:
		m.call("renew", e.Result, e.Took)
		if e.Result == observe.Succeeded {
			m.renewalTimeLeft.Record(background, e.Left.Seconds())
		}
	case observe.Attempted:
		m.call("acquire", e.Result, e.Took)
	case observe.Released:
		m.call("release", e.Result, e.Took)
	case observe.OpenFailed:
		m.openFailures.Add(background, 1)
	case observe.SessionEnded:
		m.sessionsEnded.Add(background, 1, m.with(reasonKeys, e.Reason.String()))
	case observe.EngineFailed:
		m.engineFailures.Add(background, 1)
	case observe.CallFailed:
		m.storeFailure(e.Operation)
	case observe.RequestsFailed:
		m.storeFailure(observe.ReadRequests)
	case observe.NoteFailed:
		m.storeFailure("note")
	case observe.Dropped:
		for term := range m.failed { // its end may be among the missing events
			m.forgetFailure(term)
		}
		clear(m.terms)
	case observe.Closed:
		m.unregister()
	default:
		m.recordLease(r)
	}
}

// recordLease measures an event about a name.
func (m *meter) recordLease(r observe.Record) {
	kind, name := string(r.Kind), m.label(r)
	term := termKey{r.Name, r.Token}
	switch e := r.Event.(type) {
	case observe.Revoked:
		m.forgetFailure(term)
		delete(m.terms, term)
		m.termsEnded.Add(background, 1, m.with(termKeys, kind, name, e.Reason.String()))
		if h, ok := m.handovers[term]; ok {
			delete(m.handovers, term)
			errorType := ""
			if h.timedOut {
				errorType = "timeout"
			}
			m.handoverDuration.Record(background, r.Time.Sub(h.began).Seconds(), m.with(handoverKeys, kind, errorType))
		}
	case observe.HandoverStarted:
		m.handovers[term] = handover{began: r.Time}
	case observe.HandoverTimedOut:
		h := m.handovers[term]
		h.timedOut = true
		m.handovers[term] = h
	case observe.Elected:
		if r.Kind != observe.KindLock {
			m.terms[term] = true
		}
	case observe.TaskStarted:
		m.forgetFailure(term)
	case observe.TaskEnded:
		m.failure(kind, name, e.Err)
		if isUnrenewed(e.Err) {
			m.termsUnrenewed.Add(background, 1, m.with(termKeys, kind, name, "NOT_RENEWED"))
		}
		if e.Err != nil && m.terms[term] {
			m.failed[term] = m.with(nameKeys, kind, name)
			m.failedTasks.Add(background, 1, m.failed[term])
		}
	case observe.CallbackFailed:
		m.failure(kind, name, e.Err)
	case observe.WorkStalled:
		m.stalls.Add(background, 1, m.with(nameKeys, kind, name))
	case observe.TaskOverrunning:
		m.taskOverruns.Add(background, 1, m.with(nameKeys, kind, name))
	case observe.RunEnded:
		if e.Stopped {
			m.runsStopped.Add(background, 1, m.with(runKeys, name))
			break
		}
		m.runDuration.Record(background, e.Took.Seconds(), m.with(runKeys, name, errorType(e.Err)))
	case observe.RunInterrupted:
		m.runsInterrupted.Add(background, 1, m.with(runKeys, name))
	case observe.TickAbandoned:
		reason := "attempts"
		if e.TooLate {
			reason = "late"
		} else if e.Permanent {
			reason = "permanent"
		}
		m.ticksAbandoned.Add(background, 1, m.with(runKeys, name, reason))
	case observe.TickMissed:
		m.ticksAbandoned.Add(background, 1, m.with(runKeys, name, "late"))
	case observe.TickLost:
		m.ticksAbandoned.Add(background, 1, m.with(runKeys, name, "lost"))
	case observe.TicksSkipped:
		m.ticksSkipped.Add(background, int64(e.Ticks), m.with(runKeys, name))
	}
}

// label returns the name under which an event counts. There are few of them.
func (m *meter) label(r observe.Record) string {
	if r.Kind != observe.KindLock {
		return m.jobLabel(cmp.Or(r.Group, r.Name))
	}
	label := ""
	for _, p := range m.lockPrefixes {
		if strings.HasPrefix(r.Name, p) && len(p) > len(label) {
			label = p
		}
	}
	return cmp.Or(label, otherName)
}

func (m *meter) call(operation string, result observe.Result, took time.Duration) {
	errorType := string(result)
	if result == observe.Succeeded {
		errorType = ""
	}
	m.callDuration.Record(background, took.Seconds(), m.with(callKeys, operation, m.system, errorType))
}

func (m *meter) failure(kind, name string, err error) {
	if err != nil {
		m.taskFailures.Add(background, 1, m.with(failureKeys, kind, name, errorType(err)))
	}
}

func (m *meter) storeFailure(op observe.Operation) {
	m.storeFailures.Add(background, 1, m.with(callKeys, string(op), m.system))
}

// forgetFailure stops counting a term among those with a failed task.
func (m *meter) forgetFailure(term termKey) {
	if series, ok := m.failed[term]; ok {
		delete(m.failed, term)
		m.failedTasks.Add(background, -1, series)
	}
}

// isUnrenewed reports whether the command has stopped a task's program for lack of a renewal. Such a
// term ends as a step-down, so its reason does not show the loss.
func isUnrenewed(err error) (yes bool) {
	defer func() { _ = recover() }() // the methods of the user's errors may panic
	return errors.Is(err, taskresult.ErrNotRenewed)
}

// errorType does not unwrap err, because the methods of the user's errors may panic.
func errorType(err error) string {
	switch err.(type) {
	case nil:
		return ""
	case *simba.PanicError:
		return "panic"
	}
	return "error"
}

// observe reports the current state, when the metrics are read. It never waits for the client.
func (m *meter) observe(_ context.Context, o metric.Observer) error {
	s := m.client.SnapshotWithoutLocks()
	o.ObserveInt64(m.sessionLive, boolean(s.State == simba.StateLive))
	o.ObserveFloat64(m.sessionTimeLeft, s.Remaining.Seconds())
	o.ObserveInt64(m.leases, int64(s.Leases))
	o.ObserveInt64(m.eventsDropped, int64(s.Dropped))
	o.ObserveInt64(m.hungFunctions, int64(len(s.Hung)))
	for _, w := range s.Warnings {
		o.ObserveInt64(m.storeWarning, timestamp(w.Time), metric.WithAttributes(attribute.String("simba.reason", w.Cause)))
	}
	m.names.setRunning(s)
	m.observeSchedules(o, s.Schedules)
	m.observeConfig(o, s.ConfigErrors)
	// Several elections or groups of the client may have the same name, and so the same series.
	leads := make(map[string]bool)
	for _, e := range s.Elections {
		leads[e.Name] = leads[e.Name] || e.Remaining > 0
		if e.Remaining > 0 {
			o.ObserveInt64(m.token, int64(e.Token), metric.WithAttributes(attribute.String("simba.name", e.Name)))
		}
	}
	for name, yes := range leads {
		o.ObserveInt64(m.masterStatus, boolean(yes), metric.WithAttributes(attribute.String("name", name)))
	}
	members, owned, size := make(map[string]int), make(map[string]int), make(map[string]int)
	for _, g := range s.Groups {
		members[g.Name] = max(members[g.Name], g.Members)
		owned[g.Name] += len(g.Owned)
		size[g.Name] = min(cmp.Or(size[g.Name], g.Partitions), g.Partitions)
	}
	for group := range members {
		name := metric.WithAttributes(attribute.String("simba.name", group))
		o.ObserveInt64(m.groupMembers, int64(members[group]), name)
		o.ObserveInt64(m.groupPartitions, int64(owned[group]), name)
		o.ObserveInt64(m.groupSize, int64(size[group]), name)
	}
	return nil
}

func (m *meter) observeTransients(_ context.Context, o metric.Observer) error {
	m.transients.observe(o, m.names.isRunning)
	return nil
}

func boolean(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
