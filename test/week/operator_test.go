package week_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// operator gives one command at a time, and remembers the answers.
type operator struct {
	*jobs.Operator
	w          *world
	disconnect func()
	typing     chan struct{} // has an element during a command

	// Guarded by w.mu.
	paused      map[string]bool         // true if confirmed, false while the outcome is not known
	skipped     map[string]time.Time    // until when the ticks of a job may have been skipped
	cancelled   map[time.Time]time.Time // when a request was cancelled, by its tick
	resumed     time.Time               // when a pause has last ended
	forgot      time.Time               // when the webhooks may last have been forgotten
	resuming    time.Time               // when a resume has last begun
	orders      []*order
	lostResumes []string // the jobs that a loss may have paused again
	reruns      int
	steppedDown time.Time   // when a leader was last asked to
	accepted    []time.Time // the ticks of the requested runs that the leader has accepted
}

// laptop is the machine of the operator.
const laptop = machines

func newOperator(w *world) *operator {
	store, disconnect := w.connect(laptop, context.Background())
	return &operator{
		Operator: jobs.New(store, w.options("alice", context.Background())...),
		w:        w, disconnect: disconnect, typing: make(chan struct{}, 1), paused: make(map[string]bool),
		skipped: make(map[string]time.Time), cancelled: make(map[time.Time]time.Time),
	}
}

// command gives a command. Without trouble it must succeed, or be refused in one of the given ways.
func (o *operator) command(text string, do func(context.Context) error, refusals ...error) error {
	o.typing <- struct{}{}
	defer func() { <-o.typing }()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	began := time.Now()
	o.w.do(func() { o.w.tell("alice", "TYPES %s", text) })
	err := do(ctx)
	o.w.do(func() {
		o.w.tell("alice", "gets the answer to %s: %v", text, err)
		if err != nil && !slices.ContainsFunc(refusals, func(r error) bool { return errors.Is(err, r) }) {
			o.w.judgeError("the operator's "+text, err, began)
		}
	})
	return err
}

// groupOf returns the group of a partition, and otherwise the job itself.
func groupOf(job string) string {
	group, _, _ := strings.Cut(job, ":")
	return group
}

// mayBePaused reports whether the job or its group may be paused. The caller holds w.mu.
func (o *operator) mayBePaused(job string) bool {
	group := groupOf(job)
	_, own := o.paused[job]
	_, whole := o.paused[group]
	return own || whole
}

// isPaused reports whether a pause of the job or its group is confirmed and not lost. The caller
// holds w.mu.
func (o *operator) isPaused(job string) bool {
	group := groupOf(job)
	return o.paused[job] && !o.w.isPauseLost(job) || o.paused[group] && !o.w.isPauseLost(group)
}

// hasDropped reports whether a tick may have been skipped or cancelled. The caller holds w.mu.
func (o *operator) hasDropped(job string, tick time.Time) bool {
	return tick.Before(o.skipped[job]) || !o.cancelled[tick].IsZero()
}

// pause pauses a job, and resumes it later.
type pause struct {
	At, For    time.Duration
	Job        string
	SkipMissed bool
}

func (p pause) plan(w *world) {
	o := w.operator
	w.at(p.At, func() {
		o.command("pause "+p.Job, func(ctx context.Context) error {
			defer o.record(&order{verb: "pause", job: p.Job})()
			w.do(func() { o.paused[p.Job] = false })
			_, err := o.Pause(ctx, p.Job, jobs.PauseOptions{Reason: "wrong prices"})
			w.do(func() { o.paused[p.Job] = err == nil })
			return err
		})
	})
	w.trafficAround(p.At)
	w.at(min(p.At+p.For, 7*day), func() {
		for o.resume(p.Job, p.SkipMissed) != nil && !w.hasFailed() {
			time.Sleep(backoff)
		}
	})
}

func (o *operator) resume(job string, skip bool) error {
	return o.command(fmt.Sprintf("resume %s --skip-missed=%v", job, skip), func(ctx context.Context) error {
		defer o.record(&order{verb: "resume", job: job})()
		o.w.do(func() { o.paused[job], o.resuming = false, time.Now() })
		_, err := o.Resume(ctx, job, jobs.ResumeOptions{SkipMissed: skip})
		o.w.do(func() {
			o.resumed = time.Now()
			if strings.HasPrefix(job, "exports.") {
				o.w.stayAwake(lateTickDelay + o.w.renewInterval())
			}
			if skip {
				o.skipped[job] = time.Now()
			}
			if err == nil {
				delete(o.paused, job)
			}
		})
		return err
	})
}

// rerun requests the report of an earlier night.
type rerun struct {
	At       time.Duration
	DaysBack int
}

func (r rerun) plan(w *world) {
	o := w.operator
	w.at(r.At, func() {
		tick := time.Now().Truncate(day).Add(reportHour).AddDate(0, 0, -r.DaysBack)
		w.do(func() {
			o.reruns++
			tick = tick.Add(time.Duration(o.reruns) * time.Millisecond) // to tell the requests apart
		})
		err := o.command("run report --tick "+stamp(tick), func(ctx context.Context) error {
			defer o.record(&order{verb: "run", tick: tick})()
			_, err := o.Run(ctx, "report", jobs.RunOptions{Tick: tick})
			return err
		}, simba.ErrPaused, jobs.ErrNoLeader, jobs.ErrBusy)
		if err == nil {
			w.do(func() { o.accepted = append(o.accepted, tick) })
		}
	})
}

// cancellation cancels all requested reports.
type cancellation struct{ At time.Duration }

func (c cancellation) plan(w *world) {
	o := w.operator
	w.at(c.At, func() {
		o.command("cancel report", func(ctx context.Context) error {
			requests, err := o.Cancel(ctx, "report", jobs.CancelOptions{})
			w.do(func() {
				for _, r := range requests {
					o.cancelled[r.Tick.UTC()] = time.Now()
				}
				o.accepted = filter(o.accepted, func(tick time.Time) bool {
					return err == nil && o.cancelled[tick.UTC()].IsZero()
				})
			})
			return err
		}, jobs.ErrNotFound)
	})
}

// stepDown makes the leader of a job hand over.
type stepDown struct {
	At  time.Duration
	Job string
}

func (s stepDown) plan(w *world) {
	o := w.operator
	w.at(s.At, func() {
		o.command("stepdown "+s.Job, func(ctx context.Context) error {
			w.do(func() { o.steppedDown = time.Now() })
			_, err := o.StepDown(ctx, s.Job, jobs.StepDownOptions{})
			return err
		}, jobs.ErrNoLeader)
	})
	w.trafficAround(s.At)
}

// resignation makes each process step down from the clean-up, with a deadline that leaves its drain
// whole. Later drains are judged as usual, so the call must leave no limit behind.
type resignation struct{ At time.Duration }

func (s resignation) plan(w *world) {
	w.at(s.At, func() {
		var ready []*replica
		w.do(func() { w.operator.steppedDown, ready = time.Now(), w.readyReplicas() })
		for _, r := range ready {
			w.begin(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 3*cleanupDrain)
				defer cancel()
				err := r.service.cleanup.StepDown(ctx, 0)
				w.do(func() { w.tell(r.label, "has stepped down from the clean-up: %v", err) })
			})
		}
	})
}

// rewind makes the consumer of a queue handle its last messages again.
type rewind struct {
	At       time.Duration
	Queue    string
	Messages int
}

func (r rewind) plan(w *world) {
	o := w.operator
	w.at(r.At, func() {
		o.command(fmt.Sprintf("rewind %s by %d", r.Queue, r.Messages), func(ctx context.Context) error {
			saved, err := o.LoadCheckpoint(ctx, r.Queue)
			if err != nil {
				return err
			}
			offset, _ := strconv.Atoi(string(saved))
			offset = max(0, offset-r.Messages)
			var again []piece
			for n := range r.Messages + 20 { // more may arrive during the command
				again = append(again, message(r.Queue, offset+n))
			}
			value := []byte(strconv.Itoa(offset))
			return o.release(again, func() error { return o.SaveCheckpoint(ctx, r.Queue, value) })
		})
	})
	w.trafficAround(r.At)
}

// forget removes the record of the last webhook or of all, and has the last one sent again.
type forget struct {
	At  time.Duration
	All bool
}

func (f forget) plan(w *world) {
	o := w.operator
	w.trafficAround(max(0, f.At-30*time.Second))
	w.at(f.At, func() {
		var sent []piece
		w.do(func() { sent = slices.Clone(w.webhooks) })
		if len(sent) == 0 {
			return
		}
		last := sent[len(sent)-1]
		o.command(fmt.Sprintf("forget %v, all: %v", last, f.All), func(ctx context.Context) error {
			if !f.All {
				return o.release([]piece{last}, func() error { return o.ForgetKey(ctx, last.job, last.key) })
			}
			return o.forgetAll(ctx)
		}, jobs.ErrBusy, jobs.ErrNotFound)
		w.sendWebhook(last)
	})
}

func (o *operator) forgetAll(ctx context.Context) error {
	var all []piece
	o.w.do(func() {
		for n := range len(o.w.webhooks) + 20 { // more may arrive during the command
			all = append(all, piece{"webhooks", fmt.Sprint("payment-", n)})
		}
		if o.mayBePaused("webhooks") { // the pause is forgotten too
			o.paused["webhooks"] = false
		}
	})
	return o.release(all, func() error {
		_, err := o.Forget(ctx, "webhooks", jobs.ForgetOptions{})
		o.w.do(func() { o.forgot = time.Now() })
		return err
	})
}

// release gives a command after which pieces may be done once more.
func (o *operator) release(pieces []piece, command func() error) error {
	o.w.do(func() { o.w.releasing = pieces })
	err := command()
	o.w.do(func() {
		o.w.releasing = nil
		for _, p := range pieces {
			if e := o.w.done[p]; e != nil {
				e.released = true
			}
		}
	})
	return err
}
