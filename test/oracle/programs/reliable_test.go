package programs_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/simba-go/simba"
)

// Package oracle leaves this file out for a commit that has no Reliable.
func init() {
	options := []struct {
		name       string
		option     simba.ScheduleOption
		isExplicit bool // it replaces the chosen retries
	}{
		{"no limit", simba.RetryWithin(0), false},
		{"within 35s", simba.RetryWithin(35 * time.Second), false},
		{"within 16m", simba.RetryWithin(16 * time.Minute), false},
		{"12 attempts", simba.Retry(12, 0), true},
		{"own pauses", simba.Retry(5, time.Minute), true},
	}
	for _, form := range []string{"alone", "set", "partition"} {
		for _, interval := range []time.Duration{10 * time.Second, time.Minute, 24 * time.Hour} {
			for _, took := range []time.Duration{0, 45 * time.Second} {
				for _, o := range options {
					f := failingTick{form, interval, took, o.option, form == "alone" || o.isExplicit}
					name := fmt.Sprintf("reliable/%s, every %v, fails after %v, %s", form, interval, took, o.name)
					services = append(services, service{name: name, run: f.measure})
				}
			}
		}
	}
}

// A failingTick is the first tick of a reliable job, whose runs all return an error.
type failingTick struct {
	form           string
	interval, took time.Duration
	option         simba.ScheduleOption
	hasFixedPauses bool
}

func (f failingTick) measure(r *replica) {
	var mu sync.Mutex
	var tick time.Time
	var starts []time.Time
	f.start(r, func(ctx context.Context, _ *simba.Term) error {
		mu.Lock()
		if tick.IsZero() {
			tick = simba.TickOf(ctx).Time
		}
		fails := tick.Equal(simba.TickOf(ctx).Time)
		if fails {
			starts = append(starts, time.Now())
		}
		mu.Unlock()
		if !fails {
			return nil
		}
		time.Sleep(f.took)
		return errors.New("the vendor is down")
	})
	for seen := -1; ; {
		time.Sleep(10 * time.Minute) // longer than any pause
		mu.Lock()
		attempts := len(starts)
		mu.Unlock()
		if attempts == seen {
			break
		}
		seen = attempts
	}
	if !f.hasFixedPauses {
		r.ledger.add("attempts", float64(len(starts)))
		return
	}
	r.ledger.add("events: attempts", float64(len(starts)))
	for i := 1; i < min(len(starts), 8); i++ {
		r.ledger.add(fmt.Sprint("seconds of a pause: ", i), (starts[i].Sub(starts[i-1]) - f.took).Seconds())
	}
}

func (f failingTick) start(r *replica, run simba.TaskFunc) {
	when, options := simba.Rate(f.interval), []simba.ScheduleOption{simba.Reliable(), f.option}
	switch f.form {
	case "alone":
		must(r.Schedule("report", when, run, options...))
	case "set":
		entry := simba.ScheduleEntry{Name: "acme", When: when, Func: run, Options: options}
		check(must(r.ScheduleSet("reports")).Update([]simba.ScheduleEntry{entry}))
	case "partition":
		must(r.Share("reports", 1, func(ctx context.Context, _ int, t *simba.Term) error {
			return run(ctx, t)
		}, simba.OnSchedule(when, options...)))
	}
}
