package failover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/schedule/jobs"
)

// A play is one situation of the line "bill" in one mode. The line is due at the minutes 1 and 31.
//
// Its transcript has an entry such as "1#2@3" for the second attempt for minute 1, which has started in
// minute 3. An attempt on the machine b has the suffix "b". Other entries are what operators see.
type play struct {
	*cluster
	line     entry
	failover bool
	a        *machine

	mu         sync.Mutex
	transcript []string
	repaired   bool // no further attempt fails
}

const bill = "shop.bill"

func (p *play) note(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.transcript = append(p.transcript, fmt.Sprintf(format, args...))
}

func (p *play) minute(t time.Time) int { return int(t.Sub(p.midnight) / time.Minute) }

func (p *play) join(name string) *machine {
	line := p.line
	line.command = func(ctx context.Context, m *machine, r Run) error {
		p.note("%d#%d@%d%s", p.minute(r.Tick), r.Attempt, p.minute(time.Now()), strings.TrimPrefix(m.name, "a"))
		p.mu.Lock()
		plain := p.line
		if p.repaired || p.minute(r.Tick) == 31 {
			plain.failures = 0
			plain.takes = 0
		}
		p.mu.Unlock()
		return m.execute(ctx, plain, r)
	}
	if p.failover {
		return p.start(name, line)
	}
	return p.spread(name, false, line)
}

func (p *play) repair() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.repaired = true
}

func (p *play) job() jobs.Job {
	found, err := p.operator.List(p.Context(), bill)
	p.check(err)
	return found[0]
}

// list notes the state of the job, and the minute of its next run.
func (p *play) list() {
	time.Sleep(3 * time.Second)
	j := p.job()
	p.note("%s,next=%d", j.State, p.minute(j.Next))
}

func (p *play) run(tick time.Time) {
	_, err := p.operator.Run(p.Context(), bill, jobs.RunOptions{Tick: tick})
	p.check(err)
	time.Sleep(10 * time.Second)
}

// pauseUntil pauses the job, and notes what the end of the pause says will follow.
func (p *play) pauseUntil(end string, opts jobs.ResumeOptions) {
	p.pause("bill", 0)
	p.until(end)
	r, err := p.operator.Resume(p.Context(), bill, opts)
	p.check(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	// A run that follows may have started before the answer.
	p.transcript = slices.Insert(p.transcript, 0, fmt.Sprintf("missed=%s,requests=%d", r.Missed, r.Requests))
}

// TestBothModes has a row for each option of a line, and for each command of an operator. The manual
// or the help states the rows in which the modes differ.
func TestBothModes(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	const minute = time.Minute
	retried := schedule.Options{Attempts: 3, Backoff: 2 * minute}
	for _, row := range []struct {
		name     string
		line     entry
		story    func(*play) // begins at 1m20s, unless early is set
		early    bool        // the story begins at 20s
		want     string
		failover string // empty unless that mode differs on purpose
	}{
		{name: "no options", line: entry{failures: 9}, want: "1#1@1 31#1@31"},
		{name: "attempts and backoff", line: entry{failures: 9, options: retried}, want: "1#1@1 1#2@3 1#3@7 31#1@31"},
		{name: "a retry succeeds", line: entry{failures: 1, options: retried}, want: "1#1@1 1#2@3 31#1@31"},
		{
			name: "the back-off stops doubling", line: entry{failures: 9, options: schedule.Options{Attempts: 9, Backoff: 4 * time.Second}},
			want: "1#1@1 1#2@1 1#3@1 1#4@1 1#5@2 1#6@3 1#7@5 1#8@7 1#9@9 31#1@31",
		},
		{
			name: "reliable", line: entry{failures: 9, options: schedule.Options{Reliable: true}},
			want:     "1#1@1 1#2@1 1#3@1 1#4@2 1#5@5 1#6@8 1#7@14 1#8@19 31#1@31", // a set spreads the pauses
			failover: "1#1@1 1#2@1 1#3@1 1#4@2 1#5@3 1#6@6 1#7@11 1#8@16 31#1@31",
		},
		{
			name: "reliable keeps a retry beyond its attempts", line: entry{failures: 99, options: schedule.Options{Attempts: 20, Backoff: 4 * time.Second}},
			story: func(p *play) {
				p.until("9m40s")
				p.a.terminate()
				p.until("12m10s")
				p.mu.Lock()
				p.line.options = schedule.Options{Reliable: true}
				p.mu.Unlock()
				p.join("b")
			},
			want: "1#1@1 1#2@1 1#3@1 1#4@1 1#5@2 1#6@3 1#7@5 1#8@7 1#9@9 1#10@12b 31#1@31b",
		},
		{
			name: "retry-within", line: entry{failures: 9, options: schedule.Options{Attempts: 9, Backoff: 2 * minute, RetryWithin: 5 * minute}},
			want: "1#1@1 1#2@3 31#1@31",
		},
		{
			name: "run-timeout", line: entry{takes: time.Hour, options: schedule.Options{Attempts: 2, Backoff: 2 * minute, RunTimeout: minute}},
			want: "1#1@1 1#2@4 31#1@31",
		},
		{
			name: "start-within is met", line: entry{options: schedule.Options{StartWithin: 4 * minute}}, early: true,
			story: func(p *play) { p.a.terminate(); p.until("3m"); p.join("b") },
			want:  "1#1@3b 31#1@31b",
		},
		{
			name: "start-within is missed", line: entry{options: schedule.Options{StartWithin: minute}}, early: true,
			story: func(p *play) { p.a.terminate(); p.until("3m"); p.join("b") },
			want:  "31#1@31b",
		},
		{name: "jitter", line: entry{failures: 1, options: schedule.Options{Attempts: 2, Backoff: 2 * minute, Jitter: 40 * time.Second}}, want: "1#1@1 1#2@3 31#1@31"},
		{name: "exclusive", line: entry{takes: 32 * minute, exclusive: true}, want: "1#1@1 31#1@33"},
		{name: "not exclusive", line: entry{takes: 32 * minute}, want: "1#1@1 31#1@33", failover: "1#1@1 31#1@31"},
		{
			name: "a run ends within its drain", line: entry{takes: 2 * minute, options: retried},
			story: func(p *play) { p.a.terminate(); p.join("b") },
			want:  "1#1@1 31#1@31b",
		},
		{
			name:  "a deployment stops a run after its drain",
			line:  entry{takes: 3 * minute, failures: 9, options: schedule.Options{Attempts: 2, Backoff: 2 * minute, Drain: 10 * time.Second}},
			story: func(p *play) { p.a.terminate(); p.join("b") },
			want:  "1#1@1 1#2@1b 1#3@6b 31#1@31b", failover: "1#1@1 1#2@3b 31#1@31b",
		},
		{
			name: "a crash during a run", line: entry{takes: 2 * minute, options: retried},
			story: func(p *play) { p.a.kill(); p.join("b") },
			want:  "1#1@1 1#2@3b 31#1@31b",
		},
		{
			name: "an attempt fails beside a second machine", line: entry{takes: minute, failures: 1, options: retried},
			story: func(p *play) { p.join("b") },
			want:  "1#1@1 1#2@4b 31#1@31b", failover: "1#1@1 1#2@4 31#1@31",
		},

		{
			name: "jobs", line: entry{failures: 2, options: retried},
			story: func(p *play) { p.list(); p.until("4m"); p.list(); p.until("8m"); p.list() },
			want:  "1#1@1 retrying,next=3 1#2@3 retrying,next=7 1#3@7 ok,next=31 31#1@31",
		},
		{
			name: "jobs run --tick last replaces the retry", line: entry{failures: 9, options: retried},
			story: func(p *play) { p.repair(); p.run(p.job().Tick); p.list() },
			want:  "1#1@1 1#1@1 ok,next=31 31#1@31",
		},
		{
			name: "jobs run for a different time leaves the retry", line: entry{failures: 9, options: retried},
			story: func(p *play) { p.repair(); p.run(p.midnight); p.list() },
			want:  "1#1@1 0#1@1 retrying,next=3 1#2@3 31#1@31",
		},
		{
			name: "a requested run has the attempts", line: entry{failures: 1, options: retried},
			story:    func(p *play) { p.until("10m"); p.run(p.midnight); p.list() },
			want:     "1#1@1 1#2@3 0#1@10 retrying,next=31 0#2@12 31#1@31",
			failover: "1#1@1 1#2@3 0#1@10 retrying,next=12 0#2@12 31#1@31",
		},
		{
			name:  "--tick last after a requested run",
			story: func(p *play) { p.until("10m"); p.run(time.Time{}); p.note("last=%d", p.minute(p.job().Tick)) },
			want:  "1#1@1 10#1@10 last=1 31#1@31", failover: "1#1@1 10#1@10 last=10 31#1@31",
		},
		{
			name: "--tick last after a dropped time", line: entry{options: schedule.Options{StartWithin: minute}},
			story: func(p *play) { p.a.terminate(); p.until("33m"); p.join("b"); p.until("34m"); p.run(p.job().Tick) },
			want:  "1#1@1 31#1@34b",
		},
		{
			name: "--tick last after the first time was dropped", line: entry{options: schedule.Options{StartWithin: minute}}, early: true,
			story: func(p *play) { p.a.terminate(); p.until("3m"); p.join("b"); p.until("4m"); p.run(p.job().Tick) },
			want:  "1#1@4b 31#1@31b",
		},
		{
			name: "--tick last when a run has followed a dropped time", line: entry{options: schedule.Options{StartWithin: minute}}, early: true,
			story: func(p *play) { p.a.terminate(); p.until("3m"); p.join("b"); p.until("32m"); p.run(p.job().Tick) },
			want:  "31#1@31b 31#1@32b",
		},
		{
			name: "jobs cancel", line: entry{failures: 1, options: retried},
			story: func(p *play) {
				cancelled, err := p.operator.Cancel(p.Context(), bill, jobs.CancelOptions{})
				p.check(err)
				p.note("cancelled=%d", len(cancelled))
				p.list()
			},
			want: "1#1@1 cancelled=0 retrying,next=3 1#2@3 31#1@31", failover: "1#1@1 cancelled=1 failed,next=31 31#1@31",
		},
		{
			name: "a pause over a time", early: true,
			story: func(p *play) { p.pauseUntil("5m", jobs.ResumeOptions{}) },
			want:  "missed=runs,requests=0 1#1@5 31#1@31", failover: "missed=skipped,requests=0 31#1@31",
		},
		{
			name: "a pause over a retry", line: entry{failures: 1, options: retried},
			story: func(p *play) { p.pauseUntil("5m", jobs.ResumeOptions{}) },
			want:  "missed=runs,requests=0 1#1@1 1#2@5 31#1@31", failover: "missed=skipped,requests=1 1#1@1 1#2@5 31#1@31",
		},
		{
			name: "resume --skip-missed after a retry was due", line: entry{failures: 1, options: retried},
			story: func(p *play) { p.pauseUntil("5m", jobs.ResumeOptions{SkipMissed: true}); p.list() },
			want:  "missed=skipped,requests=0 1#1@1 failed,next=31 31#1@31",
		},
		{
			name: "resume --skip-missed before a retry is due", line: entry{failures: 1, options: retried},
			story:    func(p *play) { p.pauseUntil("2m", jobs.ResumeOptions{SkipMissed: true}); p.list() },
			want:     "missed=none,requests=0 1#1@1 retrying,next=3 1#2@3 31#1@31",
			failover: "missed=skipped,requests=0 1#1@1 failed,next=31 31#1@31",
		},
		{
			name: "stepdown moves a waiting retry", line: entry{failures: 1, options: retried},
			story: func(p *play) {
				p.join("b")
				_, err := p.operator.StepDown(p.Context(), bill, jobs.StepDownOptions{Cooldown: time.Hour})
				p.check(err)
				p.list()
			},
			want: "1#1@1 retrying,next=3 1#2@3b 31#1@31b",
		},
		{
			name: "stepdown --now", line: entry{takes: 2 * minute, options: retried},
			story: func(p *play) {
				p.join("b")
				_, err := p.operator.StepDown(p.Context(), bill, jobs.StepDownOptions{Cooldown: time.Hour, Now: true})
				p.check(err)
			},
			want: "1#1@1 1#2@1b 31#1@31b", failover: "1#1@1 1#2@3b 31#1@31b",
		},
		{
			name: "jobs forget is refused", line: entry{failures: 1, options: retried},
			story: func(p *play) {
				_, err := p.operator.Forget(p.Context(), bill, jobs.ForgetOptions{})
				p.note("refused=%t", err != nil)
			},
			want: "1#1@1 refused=true 1#2@3 31#1@31",
		},
	} {
		for mode, want := range map[string]string{"spread": row.want, "failover": cmp.Or(row.failover, row.want)} {
			t.Run(row.name+"/"+mode, func(t *testing.T) {
				simulate(t, func(c *cluster) {
					p := &play{cluster: c, line: row.line, failover: mode == "failover"}
					p.line.name = "bill"
					p.line.times = "1,31 0 * * *"
					p.a = p.join("a")
					c.until("20s")
					if !row.early {
						c.until("1m20s")
					}
					if row.story != nil {
						row.story(p)
					}
					c.until("35m")
					p.mu.Lock()
					defer p.mu.Unlock()
					if got := strings.Join(p.transcript, " "); got != want {
						c.Errorf("the transcript is %s, want %s", got, want)
					}
				})
			})
		}
	}
}
