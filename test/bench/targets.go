package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// target is a speed that Simba aims for, relative to a peer.
type target struct {
	Store, Measurement, Peer string
	RTT                      time.Duration
	Fsync                    bool
	Want                     float64       // the speed of Simba divided by that of the peer; 0 if it is only reported
	LowerP99                 bool          // Simba must also have the lower p99 wait
	Within                   time.Duration // the most time that Simba may take for a lock; 0 means no limit
}

var targets = slices.Concat([]target{
	{Store: "redis", Measurement: "names", Peer: "redislock", Want: 1.5},
	{Store: "redis", Measurement: "names", Peer: "rueidislock", Want: 1},
	{Store: "redis", Measurement: "names256", Peer: "redislock", Want: 2.2},
	{Store: "redis", Measurement: "hot20", Peer: "redislock", Want: 1, LowerP99: true},
	{Store: "redis", Measurement: "hot1", Peer: "redislock"},
	{Store: "redis", Measurement: "alone", Peer: "redislock"},
	{Store: "redis", Measurement: "alone", Peer: "redislock", RTT: 500 * time.Microsecond},
	{Store: "redis", Measurement: "once", Peer: "SET NX, SET"},
	{Store: "postgres", Measurement: "names", Peer: "advisory lock", Want: 1},
	{Store: "postgres", Measurement: "queue100", Peer: "advisory lock"},
	{Store: "postgres", Measurement: "names256", Peer: "advisory lock", Want: 1.2, Fsync: true},
	{Store: "postgres", Measurement: "hot20", Peer: "advisory lock", Fsync: true},
	{Store: "postgres", Measurement: "once", Peer: "INSERT, UPDATE", Want: 1, Fsync: true},
	{Store: "mariadb", Measurement: "names", Peer: "advisory lock", Want: 0.7},
	{Store: "mysql", Measurement: "names", Peer: "advisory lock", Want: 0.7},
}, againstTable("postgres"), againstTable("mariadb"), againstTable("mysql"), againstTable("sqlite"))

// againstTable returns the rows for the lockTable of a store that waits for the disk. Most are only
// reported, because the table gains speed by ignoring the order of waiters.
func againstTable(store string) (rows []target) {
	if store != "sqlite" {
		for _, name := range []string{"alone", "names", "work", "hot20", "hot1"} {
			rows = append(rows, target{Store: store, Measurement: name, Peer: tableName, Fsync: true, RTT: time.Millisecond})
		}
	}
	innoDB := store == "mariadb" || store == "mysql"
	for _, name := range []string{"alone", "names", "fresh", "work", "work50", "hot20", "hot1", "queue10", "queue100", "unlock", "command"} {
		t := target{Store: store, Measurement: name, Peer: tableName, Fsync: true}
		switch {
		case innoDB && name == "fresh":
			t.Want = 1.2
		case innoDB && name == "unlock":
			t.Want, t.Within = 1, 50*time.Millisecond
		}
		rows = append(rows, t)
	}
	return rows
}

// verdict has the figures for a target.
type verdict struct {
	target
	OfSimba, OfPeer figures
	Reached         bool
	Distance        time.Duration // that the proxy for RTT has added, as measured
}

func (t target) judge(simba, peer figures) verdict {
	fast := peer[ratio] >= t.Want && (t.Within == 0 || simba[perLock] <= milliseconds(t.Within))
	fair := !t.LowerP99 || simba[p99Wait] < peer[p99Wait]
	return verdict{target: t, OfSimba: simba, OfPeer: peer, Reached: fast && fair}
}

// runTargets measures the targets of the stores, each on a new server. A missed one is not an error.
func runTargets(ctx context.Context, w io.Writer, c config, storeNames, runNames []string, asJSON bool) error {
	err := errors.Join(checkNames(storeNames, stores), checkNames(runNames, measurements))
	if err != nil {
		return err
	}
	if !asJSON {
		fmt.Fprintln(w, "| workload | peer | locks/s: Simba, peer | p99 ms: Simba, peer | longest ms | calls/lock | ratio | target |")
		fmt.Fprintln(w, "|---|---|---|---|---|---|---|---|")
	}
	peers := c.peers
	var verdicts []verdict
	for _, t := range targets {
		chosen := slices.Contains(storeNames, t.Store) && slices.Contains(runNames, t.Measurement)
		if !chosen || peers != nil && !slices.Contains(peers, t.Peer) || ctx.Err() != nil {
			continue
		}
		c.rtt, c.fsync, c.peers = t.RTT, t.Fsync, []string{t.Peer}
		results, failed := measureStore(ctx, c, t.Store, []string{t.Measurement})
		if err = errors.Join(err, failed); failed == nil && len(results) > 0 {
			v := t.judge(results[0].Figures, results[1].Figures)
			v.Distance = time.Duration(v.OfSimba[distance] * float64(time.Millisecond))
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

func (v verdict) print(w io.Writer) {
	workload, goal := v.Store+" "+v.Measurement, format(v.Want)
	if v.Want == 0 {
		goal = "none"
	}
	if v.RTT > 0 {
		workload += fmt.Sprint(", rtt ", v.Distance.Round(10*time.Microsecond))
	}
	if v.Fsync {
		workload += ", fsync"
	}
	if v.LowerP99 {
		goal += " and a lower p99"
	}
	if v.Within > 0 {
		goal += fmt.Sprint(" and ", v.Within)
	}
	switch {
	case v.OfPeer[hung] > 0:
		goal += ": the peer hung"
	case !v.Reached:
		goal += ": missed"
	}
	both := func(figure string) string { return format(v.OfSimba[figure]) + ", " + format(v.OfPeer[figure]) }
	speeds := both(perSecond)
	if _, ok := v.OfSimba[perSecond]; !ok {
		speeds = both(perLock) + " ms"
	}
	fmt.Fprintf(w, "| %s | %s | %s | %s | %s | %s | %.2f | %s |\n",
		workload, v.Peer, speeds, both(p99Wait), both(longestWait), both(callsPerLock), v.OfPeer[ratio], goal)
}
