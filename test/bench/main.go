// Command bench measures the locks of Simba beside those of other libraries, on servers that it starts for this purpose.
// README.md explains the measurements.
//
//	go run . -store redis,postgres -run alone,names
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/testkit/proxy"
)

// config has the sizes of the measurements.
type config struct {
	turn      time.Duration // how long a library is measured before it is the turn of the next one
	rounds    int           // how many turns each library has
	limit     time.Duration // for serving a queue
	deadline  time.Duration // for each call of a library
	observe   time.Duration // how long the calls for held locks are counted
	settle    time.Duration // how long a fleet runs before it is measured
	lease     time.Duration // of owners that fail
	million   int           // how many names are locked once
	keep      time.Duration // for which the measurement keys keeps them
	schedules int           // in the measurement ticks
	entries   int           // of the large set of schedules; 0 for the capacity of the store
	rtt       time.Duration // the time that a request and its answer travel
	fsync     bool          // the servers wait for the disk
	peers     []string      // the libraries that are measured besides Simba; nil for all
	chart     string        // the path of the chart; empty for none
	simba     string        // the path of the command; empty if it is not measured
	release   string        // a commit of Simba that is measured in the rows of requests too; empty for none
	programs  string        // the folder that buildRequests has filled
}

// disk returns the server setting that fits c.fsync.
func (c config) disk(waits, doesNotWait string) string {
	if c.fsync {
		return waits
	}
	return doesNotWait
}

// usualStores are the stores that are measured unless others are chosen.
const usualStores = "memory,sqlite,redis,postgres,mariadb,mysql,zookeeper,etcd"

// usualRuns are the measurements that run unless others are chosen.
const usualRuns = "alone,names,names256,fresh,hot1,hot20,work,work50,command,contend,queue8,queue10,queue100,queue1000," +
	"unlock,killed,cutoff,crash,held100,held10000,clients100,clients1000,clients10000,once,ticks," + fleetRuns

// fleetRuns are the measurements for which the name fleet stands.
const fleetRuns = "fleetonce3,fleetonce20,fleetonce100,fleetlocks3,fleetlocks20,fleetlocks100," +
	"fleetidle3,fleetidle20,fleetidle100"

// requestRuns are the measurements for which the name requests stands.
const requestRuns = "reqlocks,reqhot,reqread,reqmixed,reqfull,reqover,reqpermits,reqpermits600"

// rateRuns are the measurements for which the name rates stands.
const rateRuns = "ratehot,ratehot1000,rateopen,ratenew,rateusers,ratequotas,ratekeys"

func main() {
	runOwner()
	runSetReplica()
	c := config{limit: 30 * time.Second, observe: 20 * time.Second, lease: 6 * time.Second, schedules: 5000}
	flag.DurationVar(&c.deadline, "deadline", time.Minute, "after which a call of a library counts as hung")
	chosenStores := flag.String("store", "", "the stores (default "+usualStores+"; with -sets, "+setStores+")")
	runNames := flag.String("run", usualRuns, "the measurements; requests, rates, million, keys and cron are five more, and take long")
	asJSON := flag.Bool("json", false, "print JSON instead of tables")
	flag.StringVar(&c.chart, "chart", "", "also draw a chart, and write it to this SVG file")
	flag.DurationVar(&c.turn, "time", 500*time.Millisecond, "how long a library is measured before it is the turn of the next one")
	flag.IntVar(&c.rounds, "rounds", 7, "how many turns each library has; the results are medians")
	flag.IntVar(&c.million, "names", 1_000_000, "how many names the measurements million and keys use")
	flag.DurationVar(&c.keep, "keep", 3*time.Minute, "how long the measurement keys keeps them; both of its passes must fit")
	flag.DurationVar(&c.settle, "settle", 3*time.Second, "how long a fleet or a set runs before it is measured")
	flag.DurationVar(&c.rtt, "rtt", 0, "put the servers at a distance: how long a request and its answer travel, at least")
	flag.StringVar(&c.simba, "simba", "", "the `path` of simba, for the measurements command, crash and cron")
	flag.StringVar(&c.release, "release", "", "also measure this `commit` of Simba in the rows of requests")
	flag.BoolVar(&c.fsync, "fsync", false, "let the servers wait for the disk")
	flag.Func("peers", "measure only these `libraries` besides Simba", func(s string) error { c.peers = strings.Split(s, ","); return nil })
	onlyTargets := flag.Bool("targets", false, "print the throughput of Simba relative to its targets, as medians of three")
	onlySets := flag.Bool("sets", false, "judge a small and a large set of schedules whose replicas are killed and closed")
	flag.IntVar(&c.entries, "entries", 0, "of the large set of -sets (default: the capacity of the store)")
	profile := flag.String("cpuprofile", "", "write a CPU profile of the clients to this `file`")
	flag.Parse()
	defaultStores := usualStores
	if *onlySets {
		defaultStores = setStores
	}
	storeNames := strings.Split(cmp.Or(*chosenStores, defaultStores), ",")
	var runs []string
	for name := range strings.SplitSeq(*runNames, ",") {
		switch name {
		case "fleet":
			name = fleetRuns
		case "requests":
			name = requestRuns
		case "rates":
			name = rateRuns
		}
		runs = append(runs, strings.Split(name, ",")...)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	install(ctx, neededPrograms(c, storeNames, runs))
	err := withProfile(*profile, func() error {
		if *onlySets {
			c.lease = simba.DefaultLease
			return runSets(ctx, os.Stdout, c, storeNames, *asJSON)
		}
		if *onlyTargets {
			c.rounds, c.turn = 3, 2*c.turn
			return runTargets(ctx, os.Stdout, c, storeNames, runs, *asJSON)
		}
		return run(ctx, c, storeNames, runs, *asJSON)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// withProfile calls f, and profiles it unless path is empty.
func withProfile(path string, f func() error) error {
	if path == "" {
		return f()
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err = pprof.StartCPUProfile(file); err == nil {
		err = f()
		pprof.StopCPUProfile()
	}
	return errors.Join(err, file.Close())
}

func run(ctx context.Context, c config, storeNames, runNames []string, asJSON bool) error {
	err := errors.Join(checkNames(storeNames, stores), checkNames(runNames, measurements))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(runNames, func(name string) bool { return measurements[name].requests }) {
		if c.programs, err = os.MkdirTemp("", "simba-bench-"); err != nil {
			return err
		}
		defer os.RemoveAll(c.programs)
		if err := buildRequests(ctx, c); err != nil {
			return err
		}
	}
	var all []result
	for _, name := range storeNames {
		results, failed := measureStore(ctx, c, name, runNames)
		err = errors.Join(err, failed)
		if all = append(all, results...); !asJSON {
			printTable(os.Stdout, results)
		}
	}
	switch {
	case c.chart == "":
	case err != nil:
		err = errors.Join(err, fmt.Errorf("%s stays as it was, because figures are missing", c.chart))
	default:
		err = writeChart(c.chart, all)
	}
	if asJSON {
		encoder := json.NewEncoder(os.Stdout)
		encoder.SetIndent("", "  ")
		err = errors.Join(err, encoder.Encode(all))
	}
	return err
}

func checkNames[T any](chosen []string, known map[string]T) error {
	for _, name := range chosen {
		if _, ok := known[name]; !ok {
			return fmt.Errorf("unknown name %q: want one of %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
	return nil
}

// measureStore starts a store and measures all libraries on it. If a measurement fails, the others go on.
func measureStore(ctx context.Context, c config, storeName string, runNames []string) (results []result, err error) {
	fmt.Fprintln(os.Stderr, storeName)
	s, err := startPrepared(ctx, c, storeName)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", storeName, err)
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	var added time.Duration
	if c.rtt > 0 && s.server != nil {
		if added, err = proxy.AddedRoundTrip(c.rtt / 2); err != nil {
			return nil, err
		}
	}
	for _, name := range runNames {
		m := measurements[name]
		if m.server && s.server == nil || len(m.of(s)) == 0 || m.processes && s.sharedURL() == "" {
			continue
		}
		if m.commands && c.simba == "" {
			fmt.Fprintf(os.Stderr, "%s %s: skipped, give the path of the command with -simba\n", storeName, name)
			continue
		}
		if m.clients > s.maxClients {
			fmt.Fprintf(os.Stderr, "%s %s: skipped, the store is not measured with %d clients\n", storeName, name, m.clients)
			continue
		}
		if reason := s.skipped[name]; reason != "" {
			fmt.Fprintf(os.Stderr, "%s %s: skipped, %s\n", storeName, name, reason)
			continue
		}
		fmt.Fprintln(os.Stderr, storeName, name)
		medians, failed := interleave(ctx, c, s, m)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s %s: %w", storeName, name, failed))
		}
		for _, r := range medians {
			r.Store, r.Measurement = storeName, name
			if added > 0 {
				r.Figures[distance] = milliseconds(added)
			}
			results = append(results, r)
		}
	}
	return results, err
}

// interleave measures the libraries in turn, several times, and returns the medians of each library.
// A peer that hangs has that as its result. It is an error if Simba does.
func interleave(ctx context.Context, c config, s *store, m measurement) (medians []result, err error) {
	rounds := c.rounds
	if m.rounds > 0 {
		rounds = min(rounds, m.rounds)
	}
	libraries := slices.DeleteFunc(m.of(s), func(l library) bool {
		return c.peers != nil && l.name != m.of(s)[0].name && !slices.Contains(c.peers, l.name)
	})
	turns := make([][]figures, len(libraries))
	hangs := make([]bool, len(libraries))
	for range rounds {
		round := make([]figures, len(libraries))
		var group errgroup.Group
		if !m.together {
			group.SetLimit(1)
		}
		for i, l := range libraries {
			if hangs[i] {
				continue // what its call has left behind would distort further turns
			}
			group.Go(func() (err error) {
				round[i], err = turn(ctx, c, s, m, l)
				if i > 0 && isHang(err) {
					fmt.Fprintf(os.Stderr, "%s: %v\n", l.name, err)
					hangs[i] = true
				} else if err != nil {
					return fmt.Errorf("%s: %w", l.name, err)
				}
				return nil
			})
		}
		if err := group.Wait(); err != nil {
			return nil, err
		}
		simba := round[0][perLock]
		for i, f := range round {
			if i > 0 && simba > 0 && f[perLock] > 0 {
				f[ratio] = f[perLock] / simba
			}
			turns[i] = append(turns[i], f)
		}
	}
	for i, l := range libraries {
		if hangs[i] {
			turns[i] = []figures{{hung: 1}}
		}
		medians = append(medians, result{Library: l.name, Figures: median(turns[i])})
	}
	return medians, nil
}
