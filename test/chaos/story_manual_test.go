package main

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
)

const (
	durabilityPage   = "../../docs/stores.md"
	durabilityHeader = "| Event | Store | The latest [job records](how-it-works.md#job-records) | Grants | A tick during the outage |"
)

// promise is what the manual's table says about an event on a store.
type promise struct {
	records recordsPromise
	grants  grantsPromise
	tick    tickPromise
}

type (
	recordsPromise string
	grantsPromise  string
	tickPromise    string
)

// The texts of the table's cells.
const (
	recordsKept recordsPromise = "are kept"
	recordsLost recordsPromise = "can be lost"

	grantsContinue grantsPromise = "continue"
	grantsWithheld grantsPromise = "are withheld"

	tickRuns       tickPromise = "runs"
	tickRunsIfLive tickPromise = "runs if the processes live through it"
	tickInDoubt    tickPromise = "is in doubt"
)

// promises has the manual's table, by the titles of the event and the store.
type promises map[[2]string]promise

func (p promises) of(r storyRow) promise { return p[[2]string{r.event.title, r.store.title}] }

func readPromises(t *testing.T) promises {
	page, err := os.ReadFile(durabilityPage)
	must(t, err)
	_, table, found := strings.Cut(string(page), durabilityHeader+"\n")
	if !found {
		t.Fatalf("%s has no table that begins with %s", durabilityPage, durabilityHeader)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	all, event := make(promises), ""
	for _, line := range strings.Split(table, "\n")[1:] {
		cells := strings.Split(strings.Trim(line, "|"), "|")
		if len(cells) != 5 {
			t.Fatalf("%s: want 5 cells in %s", durabilityPage, line)
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		event = cmp.Or(cells[0], event)
		for store := range strings.SplitSeq(cells[1], ", ") {
			key := [2]string{event, store}
			if _, twice := all[key]; twice {
				t.Fatalf("%s has two rows for %q", durabilityPage, key)
			}
			all[key] = promise{recordsPromise(cells[2]), grantsPromise(cells[3]), tickPromise(cells[4])}
		}
	}
	return all
}

// The judge believes the table, so a weaker table would weaken the story. A tick that no process
// can have run must run: the same server has kept its writes, or the replicas find their last ones
// again.
func TestManualPromisesWhatIsPossible(t *testing.T) {
	table, used := readPromises(t), make(promises)
	for _, row := range storyRows() {
		if row.tick != tickDuring || row.replicas != liveReplicas {
			continue
		}
		sql := row.store.isSQL()
		syncs := sql || row.store.name == "appendonly"
		sameServer := !row.event.promotes && !row.event.restores
		want := promise{recordsLost, grantsWithheld, tickInDoubt}
		switch {
		case sameServer && syncs:
			want.records, want.tick = recordsKept, tickRuns
		case slices.Contains([]string{"restart", "switchover"}, row.event.name):
			want.records, want.tick = recordsKept, tickRunsIfLive
		}
		if sql && sameServer {
			want.grants = grantsContinue
		}
		if got := table.of(row); got != want {
			t.Errorf("%s on %s: the manual has %q, want %q", row.event.title, row.store.title, got, want)
		}
		used[[2]string{row.event.title, row.store.title}] = want
	}
	for key := range table {
		if _, ok := used[key]; !ok {
			t.Errorf("the story has no row for %q of the manual", key)
		}
	}
}
