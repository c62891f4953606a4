//go:build unix

package week_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/postgres"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/schedule/jobs"
)

// TestOnPostgreSQL runs the service in real processes. Each step waits for a condition.
func TestOnPostgreSQL(t *testing.T) {
	t.Parallel() // it mostly waits
	f := newFleet(t)
	const fourthInvoice = "/1/1"

	t.Log("a rolling deployment in the middle of the report")
	f.write("hold", fourthInvoice)
	old := []*testprocess.Process{f.start(), f.start(), f.start()}
	reporter := f.awaitBegin(fourthInvoice, 1)
	for _, p := range old {
		f.start()
		f.sendTraffic()
		p.Signal(syscall.SIGTERM)
		if p == f.processes[reporter] {
			f.awaitText(`waits for a run to finish" process=` + reporter + " name=report")
			f.write("hold", "")
		}
	}
	for _, p := range old {
		if err := p.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	f.awaitAllWork(1)
	if journal := f.journal(); strings.Contains(journal, "level=WARN") || strings.Contains(journal, "level=ERROR") {
		t.Error("the deployment has caused a warning")
	}
	if n := len(f.lines("begin", fourthInvoice)); n != 1 {
		t.Errorf("the invoice that was held has begun %d times, despite the drain", n)
	}
	if pieces := f.donePieces(); len(slices.Compact(slices.Clone(pieces))) != len(pieces) {
		t.Errorf("the deployment has repeated work: %q", pieces)
	}

	t.Log("an operator requests the report of an earlier day; its process is killed, and then the server")
	f.write("hold", fourthInvoice)
	if _, err := f.operator.Run(t.Context(), "report", jobs.RunOptions{Tick: time.Now().Add(-2 * day)}); err != nil {
		t.Fatal(err)
	}
	killed := f.awaitBegin(fourthInvoice, 2)
	f.processes[killed].Kill()
	f.awaitBegin(fourthInvoice, 3)
	f.server.Kill()
	if err := f.server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.write("hold", "")
	f.sendTraffic()
	f.awaitAllWork(2)
	f.awaitText("level=WARN")
	f.expectOnceWithoutOverlap(killed)
}

// fleet is a server, and the processes of the service.
type fleet struct {
	t         *testing.T
	dir       string
	server    *servers.Server
	operator  *jobs.Operator
	processes map[string]*testprocess.Process // by label
	sent      int                             // number of webhooks, and of messages in each queue
}

func newFleet(t *testing.T) *fleet {
	server, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	if _, err := registry.Migrate(t.Context(), server.URL, backend.MigrateOptions{}); err != nil {
		t.Fatal(err)
	}
	store, err := postgres.Open(t.Context(), server.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	f := &fleet{t: t, dir: t.TempDir(), server: server, processes: make(map[string]*testprocess.Process)}
	f.operator = jobs.New(store, simba.WithLogger(slog.New(slog.DiscardHandler)))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(f.journal())
		}
	})
	return f
}

func (f *fleet) start() *testprocess.Process {
	label := fmt.Sprint("web-", len(f.processes))
	p := testprocess.Start(f.t, testprocess.Self(folderVariable+"="+f.dir, label, f.server.URL))
	p.Expect("ready")
	f.processes[label] = p
	return p
}

// write replaces a file in one step.
func (f *fleet) write(file, text string) {
	path := filepath.Join(f.dir, file)
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		f.t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		f.t.Fatal(err)
	}
}

// sendTraffic adds a message to each queue, and a webhook.
func (f *fleet) sendTraffic() {
	f.sent++
	f.write("messages", strings.Repeat(".", f.sent))
	f.sendWebhook(f.sent - 1)
}

// sendWebhook sends a webhook to all processes.
func (f *fleet) sendWebhook(n int) {
	for _, p := range f.processes {
		fmt.Fprintln(p.Stdin, fmt.Sprint("payment-", n)) // fails if the process has ended
	}
}

func (f *fleet) journal() string {
	text, _ := os.ReadFile(filepath.Join(f.dir, "journal")) // it may not exist yet
	return string(text)
}

// lines returns the fields of the lines about work whose kind and piece end as given.
func (f *fleet) lines(kind, piece string) (lines [][]string) {
	for line := range strings.Lines(f.journal()) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(fields) >= 3 && strings.HasSuffix(fields[0], kind) && strings.HasSuffix(fields[2], piece) {
			lines = append(lines, fields)
		}
	}
	return lines
}

func (f *fleet) await(what string, condition func() bool) {
	f.t.Helper()
	testprocess.Eventually(f.t, what, func() bool {
		time.Sleep(50 * time.Millisecond)
		return condition()
	})
}

func (f *fleet) awaitText(text string) {
	f.t.Helper()
	f.await(text, func() bool { return strings.Contains(f.journal(), text) })
}

// awaitBegin waits until work on a piece has begun for the nth time, and returns the process.
func (f *fleet) awaitBegin(piece string, n int) (label string) {
	f.t.Helper()
	f.await(fmt.Sprintf("begin %d of %s", n, piece), func() bool { return len(f.lines("begin", piece)) >= n })
	return f.lines("begin", piece)[n-1][1]
}

// awaitAllWork waits until all traffic is handled, and the reports are done and known to be.
func (f *fleet) awaitAllWork(reports int) {
	f.t.Helper()
	for n := range f.sent {
		f.await(fmt.Sprint("webhook ", n), func() bool {
			f.sendWebhook(n)
			return len(f.lines("confirmed", fmt.Sprint("payment-", n))) > 0
		})
		for _, queue := range queueNames {
			p := message(queue, n).String()
			f.await(p, func() bool { return len(f.lines("confirmed", p)) > 0 })
		}
	}
	f.await("the state ok", func() bool {
		list, err := f.operator.List(f.t.Context(), "report")
		return err == nil && list[0].State == jobs.OK && list[0].Requests == 0 && !list[0].LastSuccess.IsZero()
	})
	done := make(map[string]int)
	for _, line := range slices.Compact(f.donePieces()) {
		done[strings.Fields(line)[0]]++
	}
	if done["report"] != reports || done["invoices"] != reports*customers*itemsPerCustomer {
		f.t.Fatalf("the state is ok, but the work of %d reports is not done: %v", reports, done)
	}
}

// donePieces returns the pieces that were done, sorted, with repetitions.
func (f *fleet) donePieces() (pieces []string) {
	for _, line := range f.lines("done", "") {
		pieces = append(pieces, line[2])
	}
	slices.Sort(pieces)
	return pieces
}

// expectOnceWithoutOverlap checks the journal. The last work of the killed process has no end.
func (f *fleet) expectOnceWithoutOverlap(killed string) {
	lines, last := f.lines("", ""), 0
	for i, line := range lines {
		if line[1] == killed {
			last = i
		}
	}
	holders, confirmed := make(map[string]string), make(map[string]bool)
	for i, line := range lines {
		kind, process, piece := line[0], line[1], line[2]
		if kind == "confirmed" {
			confirmed[piece] = true
			continue
		}
		if confirmed[piece] {
			f.t.Errorf("%s works on %s after it was confirmed", process, piece)
		}
		for _, name := range line[2:] {
			switch holder := holders[name]; {
			case kind != "begin":
				delete(holders, name)
			case holder != "" && (holder != killed || i <= last):
				f.t.Errorf("%s begins %s while %s works under %q", process, piece, holder, name)
			default:
				holders[name] = process
			}
		}
	}
}
