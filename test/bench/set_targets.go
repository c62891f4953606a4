package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
)

// The targets for a set of schedules.
const (
	takeoverSlack = 15 * time.Second // beyond the lease, until all jobs have a leader again
	setGrowth     = 10               // the large set has this many times the entries of the small one
	maxCPUGrowth  = 15               // and may cost this many times its CPU
)

// setStores are the stores on which sets are measured unless others are chosen.
const setStores = "sqlite,redis,postgres,mariadb,mysql,zookeeper,etcd,nats,kubernetes,s3"

// setCapacity returns the entries of the largest set that the manual allows on a store.
func setCapacity(store string) int {
	switch store {
	case "kubernetes":
		return 1000 // a few thousand objects
	case "s3":
		return 100 // a few schedules: each replica polls each name
	}
	return 10_000
}

// setVerdict is a run with the targets that it has missed.
type setVerdict struct {
	Store string
	setRun
	CPUGrowth float64 // compared with the small set; 0 for that set
	Missed    []string
}

// judge compares a run with its targets. smallCPU is 0 unless the run is that of the large set.
func (r setRun) judge(store string, lease, smallCPU time.Duration) setVerdict {
	v := setVerdict{Store: store, setRun: r}
	if smallCPU > 0 {
		v.CPUGrowth = float64(r.CPU) / float64(smallCPU)
	}
	check := func(target string, reached bool) {
		if !reached {
			v.Missed = append(v.Missed, target)
		}
	}
	check("start", r.Start.Leaderless == 0)
	check("kill", r.Kill.Leaderless == 0 && r.Kill.Took <= lease+takeoverSlack)
	check("close", r.Close.Leaderless == 0 && r.Close.Took <= lease+takeoverSlack)
	check("CPU", v.CPUGrowth <= maxCPUGrowth)
	check("calls", r.Calls.Failed == 0)
	return v
}

// runSets measures a small and a large set on each store. A missed target is an error.
func runSets(ctx context.Context, w io.Writer, c config, storeNames []string, asJSON bool) error {
	err := checkNames(storeNames, stores)
	if err != nil {
		return err
	}
	if !asJSON {
		fmt.Fprintln(w, "| store | entries | start | kill | close | server's CPU | slowest call | failed calls | missed |")
		fmt.Fprintln(w, "|---|---|---|---|---|---|---|---|---|")
	}
	var verdicts []setVerdict
	for _, store := range storeNames {
		large := cmp.Or(c.entries, setCapacity(store))
		var smallCPU time.Duration
		for _, entries := range []int{large / setGrowth, large} {
			if ctx.Err() != nil {
				break
			}
			r, failed := measureSet(ctx, c, store, entries)
			if failed != nil {
				err = errors.Join(err, fmt.Errorf("%s with %d entries: %w", store, entries, failed))
				break
			}
			v := r.judge(store, c.lease, smallCPU)
			smallCPU, err = r.CPU, errors.Join(err, v.err())
			if verdicts = append(verdicts, v); !asJSON {
				v.print(w)
			}
		}
	}
	if asJSON {
		return errors.Join(err, json.NewEncoder(w).Encode(verdicts))
	}
	return err
}

// err returns nil if all targets are reached.
func (v setVerdict) err() error {
	if len(v.Missed) == 0 {
		return nil
	}
	text := fmt.Sprintf("%s with %d entries has missed: %s", v.Store, v.Entries, strings.Join(v.Missed, ", "))
	if v.Calls.Failed > 0 {
		text += fmt.Sprintf("; the first failed call is %+v", v.Calls.FirstFailure)
	}
	return errors.New(text)
}

func (v setVerdict) print(w io.Writer) {
	cpu := fmt.Sprintf("%.2f s", v.CPU.Seconds())
	if v.CPUGrowth > 0 {
		cpu += fmt.Sprintf(" (%.1f times)", v.CPUGrowth)
	}
	slowest := v.Calls.Slowest
	fmt.Fprintf(w, "| %s | %d | %v | %v | %v | %s | %s, %.1f of %.1f s | %d of %d | %s |\n",
		v.Store, v.Entries, v.Start, v.Kill, v.Close, cpu, slowest.Request, slowest.Took.Seconds(), slowest.Limit.Seconds(),
		v.Calls.Failed, v.Calls.All, strings.Join(v.Missed, ", "))
}

func (p setPhase) String() string {
	if p == (setPhase{}) {
		return "not run"
	}
	if p.Leaderless > 0 {
		return fmt.Sprintf("%d jobs without a leader after %.0f s", p.Leaderless, p.Took.Seconds())
	}
	return fmt.Sprintf("%.1f s", p.Took.Seconds())
}
