package main

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

func TestSetHasLeadersAfterAKillAndAClose(t *testing.T) {
	t.Parallel()
	r, err := measureSet(t.Context(), config{lease: 3 * time.Second, deadline: time.Minute}, "redis", 30)
	servers.Check(t, err)
	if r.Start.Leaderless != 0 || r.Kill.Leaderless != 0 || r.Close.Leaderless != 0 || r.Calls.All == 0 {
		t.Errorf("got %+v, want leaders for all jobs, and some calls", r)
	}
}

func TestJobsOfTheRemovedReplicaAreLeaderless(t *testing.T) {
	c := setCluster{entries: 4, members: []*setProcess{
		{jobs: map[string]bool{"a": true}},
		{jobs: map[string]bool{"b": true, "c": true, "d": true}},
		{jobs: map[string]bool{"a": true}},
	}}
	before := c.leaderless()
	c.removeBusiest()
	if after := c.leaderless(); before != 0 || after != 3 {
		t.Errorf("%d and then %d jobs are leaderless, want 0 and 3", before, after)
	}
}

func TestSetTargets(t *testing.T) {
	const lease, limit = 15 * time.Second, 30 * time.Second
	var late, refused callCounts
	late.add(timedCall{Took: time.Second, Limit: time.Second})
	refused.add(timedCall{Limit: time.Second, Err: "refused"})
	for _, test := range []struct {
		run    setRun
		missed string
	}{
		{setRun{Kill: setPhase{Took: limit}, Close: setPhase{Took: limit}, CPU: 15 * time.Second}, ""},
		{setRun{Start: setPhase{Leaderless: 1}}, "start"},
		{setRun{Kill: setPhase{Took: limit + 1}, Close: setPhase{Took: limit + 1}}, "kill close"},
		{setRun{Kill: setPhase{Leaderless: 1}, Close: setPhase{Leaderless: 1}}, "kill close"},
		{setRun{CPU: 15*time.Second + 1}, "CPU"},
		{setRun{Calls: late}, "calls"},
		{setRun{Calls: refused}, "calls"},
	} {
		v := test.run.judge("redis", lease, time.Second)
		if strings.Join(v.Missed, " ") != test.missed || (v.err() == nil) != (test.missed == "") {
			t.Errorf("%+v: got %v, want a miss of %q", test.run, v.err(), test.missed)
		}
	}
}

func TestTimedStoreReportsAFailedCall(t *testing.T) {
	refusing := teststore.Refuse(memory.New(), teststore.Each[*backend.InspectRequest](errors.New("refused")))
	failed := make(chan timedCall, 1)
	report := func(call timedCall) {
		if call.Err != "" {
			failed <- call
		}
	}
	client, err := simba.Open(t.Context(), timedStore{refusing, report})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	if _, err := client.Holders(t.Context(), "x"); err == nil {
		t.Error("the client has not received the error")
	}
	if len(failed) == 0 {
		t.Fatal("no failure was reported")
	}
	if got := <-failed; got.Request != "Inspect" || got.Err != "refused" {
		t.Errorf("the first failure is %+v, want the refused Inspect", got)
	}
}

func TestCommandOnMariaDBInstallsTheClient(t *testing.T) {
	for run, want := range map[string][]string{"command": {"mariadbd", "mysql-client=8.4"}, "alone": {"mariadbd"}} {
		if got := neededPrograms(config{simba: "simba"}, []string{"mariadb"}, []string{run}); !slices.Equal(got, want) {
			t.Errorf("%s needs %q, want %q", run, got, want)
		}
	}
}
