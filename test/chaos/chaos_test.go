package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/testkit/servers"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/test/chaos/deployment"
)

func TestMain(m *testing.M) {
	if os.Getenv(workerVariable) != "" {
		runWorker(os.Args[2:])
		return
	}
	removeCertificate, err := deployment.Trust()
	if err != nil {
		panic(err)
	}
	defer removeCertificate()
	m.Run()
}

// Redis and SQLite have one round of all faults. The others only start, and all names are acquired and released.
func TestChaos(t *testing.T) {
	testtier.Long(t)
	duration := map[string]time.Duration{"redis": time.Second, "sqlite": time.Second}
	for name := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := config{out: t.Output(), time: duration[name], only: regexp.MustCompile(""), lease: 2 * time.Second, processes: 3, patience: 2 * time.Minute}
			servers.Check(t, run(t.Context(), c, name))
		})
	}
}

// Each history has an error, except for the first two.
func TestCheck(t *testing.T) {
	at := func(name string, token uint64, asked, first, last actor.Instant) term {
		return term{name: name, token: token, asked: asked, first: first, last: last}
	}
	for _, test := range []struct {
		name, want string
		history    []term
	}{
		{"in turn", "", []term{at("x", 1, 0, 1, 5), at("x", 2, 3, 6, 7), at("x", 5, 3, 8, 9)}},
		{"two names", "", []term{at("x", 1, 0, 1, 5), at("y", 1, 0, 2, 7)}},
		{"at the same time", "x has two valid terms for 2ns: token 1 until 5, and token 2 from 3", []term{at("x", 2, 0, 3, 9), at("x", 1, 0, 1, 5)}},
		{"one within the other", "x has two valid terms for 6ns: token 1 until 9, and token 2 from 3", []term{at("x", 1, 0, 1, 9), at("x", 2, 0, 3, 4)}},
		{"token goes back", "x gets the token 1 after 2", []term{at("x", 2, 0, 1, 2), at("x", 1, 0, 3, 4)}},
		{"token used again", "x gets the token 2 after 2", []term{at("x", 2, 0, 1, 2), at("x", 2, 0, 3, 4)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := ""
			if err := check(test.history); err != nil {
				got = err.Error()
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestUnknownStore(t *testing.T) {
	if err := run(t.Context(), config{}, "paper"); err == nil || !strings.Contains(err.Error(), "unknown store") {
		t.Error(err)
	}
}
