package api_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/sim"
)

const onceName = "once"

// crowd counts the calls that use one key or name. The judge guards it.
type crowd struct{ inside, entered int }

// enter begins a call. leave ends it, and reports whether it was the only one all the time.
func (c *crowd) enter() (leave func() (alone bool)) {
	c.inside++
	c.entered++
	first, entered := c.inside == 1, c.entered
	return func() bool {
		c.inside--
		return first && c.entered == entered
	}
}

// keyModel is what the judge knows of a key of Once.
type keyModel struct {
	crowd
	complete   time.Time // until then the key is certainly complete
	perhaps    time.Time // after that it is certainly open
	forgetting bool      // an operator's call runs now
	forgotten  int       // counts the starts and ends of such calls
}

// key returns the model of a key. The caller holds the judge's lock.
func (p *program) key(key string) *keyModel {
	if p.keys[key] == nil {
		p.keys[key] = &keyModel{}
	}
	return p.keys[key]
}

// drawKey returns one of a few keys, which change as time passes.
func (c *programClient) drawKey(key string) string {
	n := int(time.Until(c.end)/(8*time.Second)) + c.roll(key, 4)
	text := fmt.Sprint(n, " ")
	if n%3 == 0 {
		text += strings.Repeat("\x00\xff", simba.MaxKey)[:simba.MaxKey-len(text)]
	}
	return text
}

// onceCall is one call of Once, OnceWith or OnceValue.
type onceCall struct {
	*programClient
	text    string // the key
	options simba.OnceOptions
	work    func(context.Context, *simba.Term) error

	parent    context.Context // of the function that makes the call; nil outside of functions
	began     time.Time
	model     *keyModel
	cancelled atomic.Pointer[time.Time] // when the context of the call was cancelled
	started   time.Time                 // when the function started; zero if it has not
	succeeded time.Time                 // when it returned nil; zero if it has not
	forgotten int                       // that of the model when it started
}

// once makes one call for a random key. It is cancelled with parent.
func (c *programClient) once(parent context.Context, key string) {
	o := &onceCall{programClient: c, text: c.drawKey(key)}
	if parent != context.Background() {
		o.parent = parent
	}
	o.options.Keep = oneOf(&c.dice, key, 0, 0, 0, time.Millisecond, 10*time.Second, tenYears)
	o.options.Drain = oneOf(&c.dice, key, 0, 0, 2*time.Second, tenYears)
	o.work = func(ctx context.Context, t *simba.Term) error {
		c.checkpoint(ctx, key, t)
		defer o.checkContext(ctx, t)
		return c.work(ctx, key)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(parent), c.below(key, 40*time.Second))
	defer cancel()
	stop := func() {
		o.cancelled.CompareAndSwap(nil, new(time.Now()))
		cancel()
	}
	defer context.AfterFunc(parent, stop)()
	if c.roll(key, 3) == 0 {
		defer time.AfterFunc(c.below(key, 3*time.Second), stop).Stop()
	}
	o.call(ctx)
}

// onceForMany completes more keys than a byte can count, all at the same time, and then asks for them again.
func (c *programClient) onceForMany(key string) {
	c.crowded.Store(true)
	defer c.crowded.Store(false)
	keep := oneOf(&c.dice, key, 0, time.Hour)
	for range 2 {
		var calls sync.WaitGroup
		for i := range 260 {
			o := &onceCall{programClient: c, text: fmt.Sprint("many ", i), options: simba.OnceOptions{Keep: keep}, work: noTask}
			calls.Go(func() { o.call(context.Background()) })
		}
		calls.Wait()
	}
}

var errPanic = errors.New("the job has a bug")

// work does what the function of a job does. It returns as soon as ctx is done, unless it is one that ignores ctx.
func (c *programClient) work(ctx context.Context, key string) error {
	choice := c.roll(key, 20)
	if choice == 0 {
		c.sleep(key, 2*c.lease)
		return nil
	}
	select {
	case <-time.After(c.below(key, oneOf(&c.dice, key, time.Second, 4*time.Second, 12*time.Second))):
	case <-ctx.Done():
		return oneOf(&c.dice, key, ctx.Err(), context.Cause(ctx))
	}
	switch {
	case choice == 1:
		panic(errPanic)
	case choice < 7:
		return errTask
	}
	return nil
}

func (o *onceCall) call(ctx context.Context) {
	var leave func() bool
	o.judge.locked(func() {
		o.model = o.key(o.text)
		leave = o.model.enter()
	})
	var result simba.OnceResult
	o.began = time.Now()
	err := errPanic
	defer func() {
		if v := recover(); v != nil && v != errPanic {
			panic(v)
		}
		o.judge.logf(o.programClient, "the key %.8q has the result %+v, %v", o.text, result, err)
		o.judge.locked(func() { o.checkResult(ctx, o.began, leave(), result, err) })
	}()
	o.judge.call(o.programClient, fmt.Sprintf("Once of %.8q with %+v", o.text, o.options), func() {
		switch {
		case o.options == simba.OnceOptions{}:
			result.Ran, err = draw(o.Once)(ctx, onceName, o.text, o.run)
		case o.options.Keep == tenYears:
			result, err = o.callForValue(ctx)
		default:
			result, err = draw(o.OnceWith)(ctx, onceName, o.text, drawFields(o.options), o.run)
		}
	})
}

// callForValue returns the id of the client as the result, which must agree with the record's label.
func (o *onceCall) callForValue(ctx context.Context) (simba.OnceResult, error) {
	run := func(ctx context.Context, t *simba.Term) (string, error) { return o.id, o.run(ctx, t) }
	result, err := draw(o.OnceValue)(ctx, onceName, o.text, o.options, run)
	if err == nil && (result.Value == "" || !strings.HasPrefix(result.By, result.Value)) {
		o.judge.locked(func() { o.judge.violate(sim.TrueResults, "%s: the key %.8q has %+v", o.id, o.text, result) })
	}
	if errors.Is(err, simba.ErrNoResult) { // a different kind of call has completed the key
		err = nil
	}
	return result, err
}

func (o *onceCall) run(ctx context.Context, t *simba.Term) error {
	o.judge.holds(o.programClient, t)
	o.judge.locked(func() {
		if !o.started.IsZero() || o.isValid(t) && time.Now().Before(o.model.complete) {
			o.judge.violate(sim.SuccessIsFinal, "%s: the key %.8q runs again", o.id, o.text)
		}
		o.started, o.forgotten = time.Now(), o.model.forgotten
	})
	if err := o.work(ctx, t); err != nil {
		return err
	}
	o.judge.locked(func() {
		o.succeeded = time.Now()
		recorded := o.succeeded.Add(3 * o.lease) // at the latest
		if o.calm {
			recorded = o.succeeded.Add(o.interval)
		}
		if until := recorded.Add(o.keep()); until.After(o.model.perhaps) {
			o.model.perhaps = until
		}
		if o.calm && o.isValid(t) && !o.isClosing() {
			o.markComplete()
		}
	})
	return nil
}

func (o *onceCall) keep() time.Duration { return cmp.Or(o.options.Keep, tenYears) }

// markComplete is called when the success is certain to be recorded. The caller holds the judge's lock.
func (o *onceCall) markComplete() {
	if m, until := o.model, o.succeeded.Add(o.keep()); !m.forgetting && m.forgotten == o.forgotten && until.After(m.complete) {
		m.complete = until
	}
}

// checkContext checks that the context of the function is cancelled when the drain ends: not earlier, and not later.
func (o *onceCall) checkContext(ctx context.Context, t *simba.Term) {
	earliest, latest := o.endOfDrain(ctx)
	_, outerLost := context.Cause(ctx).(*simba.EndedError)
	early := time.Now().Before(earliest) && o.isValid(t) && (o.parent == nil || !outerLost)
	if late := time.Since(latest); ctx.Err() == nil && late > tolerance || ctx.Err() != nil && early {
		o.judge.violate(sim.RunDrains, "%s: %v after its time, the context of the key %.8q has the cause %v", o.id, late, o.text, context.Cause(ctx))
	}
}

// endOfDrain returns the times between which the context of the function must end.
func (o *onceCall) endOfDrain(ctx context.Context) (earliest, latest time.Time) {
	latest, _ = ctx.Deadline()
	earliest = latest
	lower := func(limit *time.Time, asked *time.Time, drain time.Duration) {
		if asked != nil && asked.Add(drain).Before(*limit) {
			*limit = asked.Add(drain)
		}
	}
	cancelled, closing, drain := o.cancelled.Load(), o.closing.Load(), o.options.Drain
	lower(&latest, cancelled, drain)
	lower(&earliest, cancelled, drain)
	lower(&earliest, closing, drain)
	if o.parent == nil {
		if drain > 0 { // the others belong to the second phase of Close
			lower(&latest, closing, drain)
		}
		return earliest, latest
	}
	runHandsOver := simba.TickOf(o.parent).Attempt > 0 && context.Cause(o.parent) == simba.ErrHandover
	if runHandsOver || closing != nil && !o.began.Before(*closing) { // the drain may be cut short
		lower(&earliest, cancelled, 0)
	}
	return earliest, latest
}

// checkResult judges a call that has returned. The caller holds the judge's lock.
func (o *onceCall) checkResult(ctx context.Context, began time.Time, alone bool, result simba.OnceResult, err error) {
	fail := func(i sim.Invariant, problem string) {
		o.judge.violate(i, "%s: the key %.8q with %+v has the result %+v, %v: %s", o.id, o.text, o.options, result, err, problem)
	}
	ran, succeeded := !o.started.IsZero(), !o.succeeded.IsZero()
	refused := o.kind == plainStore && o.options.Keep > 0
	switch {
	case result.Ran != ran && err != errPanic, ran && refused:
		fail(sim.TrueResults, fmt.Sprint("the function has run: ", ran))
	case err == nil && (ran && !succeeded || began.After(o.model.perhaps)):
		fail(sim.NoFalseSuccess, "no run has succeeded, or its record should be gone")
	case err == nil && ran:
		own := strings.HasPrefix(result.By, o.id) && strings.HasPrefix(o.label(), result.By) && result.At.Sub(o.succeeded).Abs() < tolerance
		if own || o.options == (simba.OnceOptions{}) { // Once does not return the record
			o.markComplete()
		} else if o.calm { // otherwise its write may be lost, and a later caller has completed the key
			fail(sim.TrueResults, "the record is not that of this run")
		}
	case ran && !succeeded && errors.Is(err, simba.ErrUnknownOutcome):
		fail(sim.NoFalseSuccess, "the run has failed")
	case err == nil, ran && !succeeded, !o.calm:
	case succeeded && !(o.isClosing() && time.Since(*o.closing.Load()) > o.lease-tolerance): // Close waits for a lease
		fail(sim.SuccessIsFinal, "the success is not recorded, although nothing has failed")
	case succeeded, refused && errors.Is(err, backend.ErrNoExtendedNotes), o.isClosing() && errors.Is(err, simba.ErrClosed):
	case errors.Is(err, simba.ErrPaused) && o.pause(onceName).possibleSince(began.Add(-o.interval-tolerance)):
	case ctx.Err() == nil || !errors.Is(err, simba.ErrNotAcquired):
		fail(sim.WorkFinishes, "the call is refused without a reason")
	}
	if waited := cmp.Or(o.started, time.Now()).Sub(began); o.calm && alone && waited > o.interval+tolerance {
		fail(sim.NoNeedlessWait, fmt.Sprint("the only caller has waited for ", waited))
	}
	if ran && o.pause(onceName).holdsAt(began.Add(-tolerance)) {
		fail(sim.PauseHolds, "the name is paused")
	}
}
