// Package programs_test measures small programs in virtual time. Package oracle builds it against
// two commits, so it may use only the public API that both have.
package programs_test

import (
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

var (
	output   = flag.String("output", "", "the file for the results, as JSON")
	only     = flag.String("only", "", "a regexp of the scenarios to run")
	seed     = flag.Uint64("seed", 1, "the seed of latencies, jitter and session ids")
	postgres = flag.String("postgres", "", "the URL of a database for the guard")
)

// TestMeasure runs each pair of features with each trouble, the services, the keys of workers, and
// the guard.
func TestMeasure(t *testing.T) {
	if *output == "" {
		t.Skip("package oracle runs these programs")
	}
	selected := regexp.MustCompile(*only)
	results := map[string]map[string]float64{}
	inVirtualTime := func(name string, scenario func() map[string]float64) {
		if !selected.MatchString(name) {
			return
		}
		t.Run(name, func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, *seed)
			synctest.Test(t, func(*testing.T) { results[name] = scenario() })
		})
	}
	for _, p := range pairs() {
		for _, trouble := range troubles {
			inVirtualTime(p.name+"/"+trouble.name, func() map[string]float64 { return newCluster(p).run(trouble.cause) })
		}
	}
	for _, s := range services {
		inVirtualTime(s.name, func() map[string]float64 { return newCluster(program{cas: s.cas}).runService(s.run) })
	}
	for _, w := range workerKeys() {
		inVirtualTime(w.name(), w.measure)
	}
	if name := "guard/blocked"; selected.MatchString(name) {
		results[name] = blockedUpdate(*postgres)
	}
	check(os.WriteFile(*output, must(json.Marshal(results)), 0o600))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
