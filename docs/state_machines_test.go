// Package docs_test checks the generated parts of the documentation.
package docs_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/simba-go/simba/election"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/job/once"
	"github.com/simba-go/simba/internal/schedule"
	"github.com/simba-go/simba/internal/schedule/scheduleset"
	"github.com/simba-go/simba/internal/slots"
	"github.com/simba-go/simba/lock"
	"github.com/simba-go/simba/session"
)

var update = flag.Bool("update", false, "write the generated documentation anew")

const preface = `# State machines

Each session, election, lock, schedule and member of a group has a table of all its state transitions. The diagrams on this page are generated from
these tables. ` + "`go test ./docs -update`" + ` writes the page, and the test fails if it is out of date.

[How it works](../how-it-works.md) has the diagrams of the session and the election.
`

// TestStateMachines compares docs/internals/state-machines.md with the tables.
func TestStateMachines(t *testing.T) {
	var b strings.Builder
	b.WriteString(preface)
	section := func(title, text, mermaid string) {
		fmt.Fprintf(&b, "\n## %s\n\n%s\n\n```mermaid\n%s```\n", title, text, mermaid)
	}
	section("Lock", "A lock takes one term of a name, or one term of each of several names together. OVER is final.", lock.Table.Mermaid())
	section("Read-write lock", "A client serves one writer at a time, or all readers up to the next writer.", slots.RWTable.Mermaid())
	section("Semaphore", "A client joins the queue only if it finds no room. In each state but IDLE, it looks for free slots and tries them.", slots.SemaphoreTable.Mermaid())
	section("Schedule", "A schedule runs a function repeatedly while its election leads. For the election, the schedule is a task, which "+
		"has returned when the schedule is IDLE.", schedule.Table.Mermaid())
	section("Set of schedules", "A round spreads the jobs and marks removed ones. A new list takes effect in each state but STOPPING.", scheduleset.Table.Mermaid())
	section("Once", "A call of Once holds the lease of its key from RECHECKING to RECORDING.", once.Table.Mermaid())
	section("Group", "A member of a group owns partitions while it is JOINED. It loses its seat when its session ends, and joins again. LEFT is "+
		"final.", group.Table.Mermaid())
	// This package cannot import the command's table, so a test beside that table checks the copy.
	section("Crontab", "With `simba cron --failover`, the elected process claims each due time. Runs go on, and results are recorded, in each state.\n"+
		"After a change of this table, first run `go test ./cmd/internal/failover -run Diagram -update`.",
		source(t, "../cmd/internal/failover/testdata/table.mmd"))

	expectGenerated(t, "internals/state-machines.md", b.String())
}

func TestDiagramsOfTheSessionAndTheElection(t *testing.T) {
	const file = "how-it-works.md"
	text := regexp.MustCompile("(?s)```mermaid\n.*?```").Split(source(t, file), -1)
	if len(text) != 3 {
		t.Fatalf("%s has %d diagrams, want 2", file, len(text)-1)
	}
	const format = "%s```mermaid\n%s```%s```mermaid\n%s```%s"
	expectGenerated(t, file, fmt.Sprintf(format, text[0], session.Table.Mermaid(), text[1], election.Table.Mermaid(), text[2]))
}

func expectGenerated(t *testing.T, file, want string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s differs from the tables; run go test ./docs -update and look at the difference", file)
	}
}
