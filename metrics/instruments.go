package metrics

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

var background = context.Background()

// instruments are all metrics.
type instruments struct {
	callDuration, renewalTimeLeft, handoverDuration, runDuration, lockWait, limiterWait metric.Float64Histogram

	openFailures, sessionsEnded, engineFailures          metric.Int64Counter
	termsEnded, taskFailures, taskOverruns, ticksSkipped namedCounter

	sessionLive, leases, masterStatus, groupMembers, groupPartitions metric.Int64ObservableGauge
	sessionTimeLeft                                                  metric.Float64ObservableGauge
	eventsDropped                                                    metric.Int64ObservableCounter

	runsInterrupted, runsStopped, ticksAbandoned    namedCounter
	termsUnrenewed                                  namedCounter
	lastSuccess, lastFailure, failing, nextRun, due metric.Int64ObservableGauge

	lastEvent                              namedGauge
	storeFailures                          metric.Int64Counter
	stalls                                 namedCounter
	hungFunctions                          metric.Int64ObservableGauge
	failedTasks                            namedCounter
	configErrors                           metric.Int64ObservableGauge
	paused, groupSize, token, storeWarning metric.Int64ObservableGauge
}

// The boundaries of histograms, in seconds.
var (
	callBuckets     = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}
	timeLeftBuckets = []float64{.1, .25, .5, 1, 2, 3, 4, 5, 7.5, 10, 15, 30, 60}
	waitBuckets     = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 60, 300}
	workBuckets     = []float64{.01, .1, .5, 1, 5, 10, 30, 60, 300, 900, 3600}
)

// create creates the instruments.
func (m *meter) create() error {
	meter := m.provider.Meter("github.com/simba-go/simba/metrics")
	twins := m.provider.Meter("github.com/simba-go/simba/metrics/transient")
	var broken []error
	histogram := func(to *metric.Float64Histogram, name, description string, buckets []float64) {
		var err error
		*to, err = meter.Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(description), metric.WithExplicitBucketBoundaries(buckets...))
		broken = append(broken, err)
	}
	counter := func(to *metric.Int64Counter, name, unit, description string) {
		var err error
		*to, err = meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(description))
		broken = append(broken, err)
	}
	named := func(to *namedCounter, name, unit, description string) {
		var lasting metric.Int64Counter
		counter(&lasting, name, unit, description)
		*to = namedCounter{lasting, m.transients.newTwin(twins.Int64ObservableCounter(name, metric.WithUnit(unit), metric.WithDescription(description)))}
	}
	var gauges []metric.Observable
	gauge := func(to *metric.Int64ObservableGauge, name, unit, description string) {
		var err error
		*to, err = meter.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description))
		broken, gauges = append(broken, err), append(gauges, *to)
	}

	histogram(&m.callDuration, "simba.store.call.duration", "Duration of calls to the store that renew the session, or acquire or release leases.", callBuckets)
	histogram(&m.renewalTimeLeft, "simba.session.renewal.time_left", "Time that was left before all leases would have ended, when a renewal succeeded.", timeLeftBuckets)
	histogram(&m.handoverDuration, "simba.handover.duration", "Time from the beginning of a handover to the end of the term.", workBuckets)
	histogram(&m.lockWait, "simba.lock.wait.duration", "Time until a call for a lock or permit succeeded or was refused.", waitBuckets)
	histogram(&m.limiterWait, "simba.limiter.wait.duration", "Time until a call of a rate limiter passed, was refused or failed.", waitBuckets)
	histogram(&m.runDuration, "simba.schedule.run.duration", "Duration of the runs of a schedule.", workBuckets)

	counter(&m.openFailures, "simba.session.open.failures", "{failure}", "Failed attempts to open a session at the store.")
	counter(&m.sessionsEnded, "simba.session.ended", "{session}", "Sessions that have ended, by reason.")
	named(&m.termsEnded, "simba.term.ended", "{term}", "Terms that have ended, by reason.")
	named(&m.termsUnrenewed, "simba.term.unrenewed", "{term}", "Terms whose command was stopped shortly before the deadline, because renewals had failed.")
	named(&m.taskFailures, "simba.task.failures", "{failure}", "Tasks and callbacks that returned an error or panicked.")
	named(&m.taskOverruns, "simba.task.overruns", "{task}", "Tasks that still ran after their term had ended.")
	named(&m.stalls, "simba.work.stalls", "{stall}", "Work that was handed over because its watchdog had expired.")
	named(&m.ticksSkipped, "simba.schedule.ticks.skipped", "{tick}", "Ticks without a run of their own.")
	named(&m.runsStopped, "simba.schedule.runs.stopped", "{run}", "Runs that a handover has stopped. They are neither successes nor failures.")
	named(&m.runsInterrupted, "simba.schedule.runs.interrupted", "{run}", "Runs of earlier terms that were cancelled or have died.")
	named(&m.ticksAbandoned, "simba.schedule.ticks.abandoned", "{tick}", "Ticks that were given up: after the last attempt, because it was too late to start, or because the term ended.")
	counter(&m.storeFailures, "simba.store.failures", "{failure}", "Failed calls to the store, except for those that open or renew the session.")
	counter(&m.engineFailures, "simba.engine.failures", "{failure}", "Bugs of the library or of a store.")

	gauge(&m.sessionLive, "simba.session.live", "{session}", "1 if the last renewal of the session succeeded, otherwise 0.")
	gauge(&m.leases, "simba.session.leases", "{lease}", "Leases that the process holds, for elections and locks.")
	gauge(&m.masterStatus, "leader_election_master_status", "", "1 if this process leads the election, otherwise 0.")
	gauge(&m.groupMembers, "simba.group.members", "{member}", "Members of the group, as far as this process knows.")
	gauge(&m.groupPartitions, "simba.group.partitions", "{partition}", "Partitions of the group that this process owns.")
	gauge(&m.lastSuccess, "simba.schedule.last_success.timestamp", "s", "When the last successful run of a schedule ended, or 0.")
	gauge(&m.lastFailure, "simba.schedule.last_failure.timestamp", "s", "When the last run of a schedule failed, or 0.")
	gauge(&m.nextRun, "simba.schedule.next_run.timestamp", "s", "When the next run of a schedule is due; 0 during a run.")
	gauge(&m.due, "simba.schedule.due.timestamp", "s", "The first tick since the last success; 0 if the schedule cannot find it.")
	gauge(&m.paused, "simba.schedule.paused", "{schedule}", "1 if an operator has paused the schedule, otherwise 0.")
	gauge(&m.failing, "simba.schedule.failing", "{schedule}", "1 while the failure of a tick counts, as in simba jobs; otherwise 0.")
	gauge(&m.groupSize, "simba.group.size", "{partition}", "Partitions that the group has.")
	gauge(&m.token, "simba.term.token", "{token}", "The token of the term that this process leads.")
	gauge(&m.storeWarning, "simba.store.warning.timestamp", "s", "When the store last warned that it may lose or repeat work.")
	gauge(&m.hungFunctions, "simba.functions.hung", "{function}", "Functions that still run although their terms have ended.")
	gauge(&m.configErrors, "simba.config.errors", "{error}", "Invalid entries of a set of schedules, or 1 for a crontab whose edit was refused.")
	var err error
	name, unit, description := "simba.task.failed", metric.WithUnit("{task}"), metric.WithDescription("Terms whose task has failed, and has not started again.")
	m.failedTasks.lasting, err = meter.Int64UpDownCounter(name, unit, description)
	m.failedTasks.twin = m.transients.newTwin(twins.Int64ObservableUpDownCounter(name, unit, description))
	broken = append(broken, err)
	name, unit, description = "simba.last_event.timestamp", metric.WithUnit("s"), metric.WithDescription("When an event that needs an alert has last happened in this process.")
	m.lastEvent.lasting, err = meter.Int64Gauge(name, unit, description)
	m.lastEvent.twin = m.transients.newTwin(twins.Int64ObservableGauge(name, unit, description))
	broken = append(broken, err, m.transients.broken)
	m.sessionTimeLeft, err = meter.Float64ObservableGauge("simba.session.time_left", metric.WithUnit("s"), metric.WithDescription("Time until all leases of the process end, unless a renewal succeeds."))
	broken, gauges = append(broken, err), append(gauges, m.sessionTimeLeft)
	m.eventsDropped, err = meter.Int64ObservableCounter("simba.events.dropped", metric.WithUnit("{event}"), metric.WithDescription("Events that the logger and the functions for events were too slow for."))
	broken, gauges = append(broken, err), append(gauges, m.eventsDropped)
	if err := errors.Join(broken...); err != nil {
		return err
	}
	m.openFailures.Add(background, 0) // an alert needs the value before the first failure
	m.engineFailures.Add(background, 0)
	if m.gauges, err = meter.RegisterCallback(m.observe, gauges...); err != nil {
		return err
	}
	if m.twins, err = twins.RegisterCallback(m.observeTransients, m.transients.twins...); err != nil {
		return errors.Join(err, m.gauges.Unregister())
	}
	return nil
}

// unregister ends the observable series. Transient ones linger, because a program exports its last
// counts after it has closed the client. If the provider's next client has the same transient job
// within that time, their sum falls once, which looks like a reset of the counter.
func (m *meter) unregister() error {
	if m.transients.isEmpty() {
		return errors.Join(m.gauges.Unregister(), m.twins.Unregister())
	}
	time.AfterFunc(transientLinger, func() { m.twins.Unregister() })
	return m.gauges.Unregister()
}

// maxKeys is the largest number of attributes of a metric.
const maxKeys = 3

// The attributes of metrics.
var (
	callKeys     = &[maxKeys]attribute.Key{"db.operation.name", "db.system.name", "error.type"}
	reasonKeys   = &[maxKeys]attribute.Key{"simba.reason"}
	termKeys     = &[maxKeys]attribute.Key{"simba.kind", "simba.name", "simba.reason"}
	nameKeys     = &[maxKeys]attribute.Key{"simba.kind", "simba.name"}
	handoverKeys = &[maxKeys]attribute.Key{"simba.kind", "error.type"}
	waitKeys     = &[maxKeys]attribute.Key{"simba.kind", "error.type"}
	limiterKeys  = &[maxKeys]attribute.Key{"simba.name", "simba.outcome"}
	failureKeys  = &[maxKeys]attribute.Key{"simba.kind", "simba.name", "error.type"}
	eventKeys    = &[maxKeys]attribute.Key{"simba.event", "simba.name", "simba.reason"}
	runKeys      = &[maxKeys]attribute.Key{"simba.name", "error.type"}
)

type seriesKey struct {
	keys   *[maxKeys]attribute.Key
	values [maxKeys]string
}

// option returns the attributes of the series. Empty ones are left out.
func (k seriesKey) option() metric.MeasurementOption {
	var attributes []attribute.KeyValue
	for i, v := range k.values {
		if v != "" {
			attributes = append(attributes, k.keys[i].String(v))
		}
	}
	return metric.WithAttributeSet(attribute.NewSet(attributes...))
}

// with returns the series with these values.
func (m *meter) with(keys *[maxKeys]attribute.Key, values ...string) metric.MeasurementOption {
	key := seriesKey{keys: keys}
	copy(key.values[:], values)
	if i := slices.Index(keys[:], "simba.name"); i >= 0 {
		if j := m.transients.find(key.values[i]); j != nil {
			shared := key
			shared.values[i] = otherName
			return transientSeries{m.lasting(shared), j, key}
		}
	}
	return m.lasting(key)
}

// lasting returns the option of a series. It keeps the result, because locks have several events each.
func (m *meter) lasting(key seriesKey) metric.MeasurementOption {
	option, known := m.series[key]
	if !known {
		option = key.option()
		m.series[key] = option
	}
	return option
}
