//go:build unix

package recipes_test

import (
	"bufio"
	"context"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	_ "modernc.org/sqlite"

	"github.com/simba-go/simba/internal/testkit/testmachine"
	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// Processes cannot run in virtual time, so their times are shortened. Where a lease must expire, it
// lasts 6 s instead of 15 s, and the outage 10 s instead of 75 s.
var fullTimes = flag.Bool("full-times", false, "give commands the default lease, and an outage of 75 s")

func realTiming() timing {
	times := timing{
		rest: 4 * time.Second, outage: 10 * time.Second, patience: testprocess.Timeout, quiet: 2 * time.Second, lag: time.Second,
	}
	if *fullTimes {
		times.outage, times.patience, times.quiet = 75*time.Second, 3*time.Minute, 30*time.Second
	}
	return times
}

// rewrites turn a printed command or crontab into one that the test can wait for. They change its
// name, times and work, and drop flags for output. All others stay as they are printed.
var rewrites = [][2]string{
	{`(--[\w-]+)=`, "$1 "},
	{` --((tz|period-start|http) \S+|record-stderr)`, ""},
	{`--name \S+`, "--name cron"},
	{`^simba (schedule|once|lock) \S+`, "simba $1 job"},
	{`^(simba cron.*) \S*crontab\b`, "$1 crontab"},
	{`name=\S+`, "name=job"},
	{`--cron '.*?'`, "--cron '@every 2s'"},
	{`--(every|rate) \S+`, "--$1 2s"},
	{`--per \S+`, "--key today"},
	{`--jitter \S+`, "--jitter 100ms"},
	{` -- .*`, " -- WORK"},
	{`(?m)^[\d*@].*`, "@every 2s WORK"},
}

func rewrite(code string) string {
	for _, r := range rewrites {
		code = regexp.MustCompile(r[0]).ReplaceAllString(code, r[1])
	}
	return code
}

// A form is a rewritten job. Rows with the same form and the same losses share their tests.
type form struct{ command, crontab string }

func formOf(t *testing.T, r row) form {
	code := rewrite(r.snippet(t).code)
	if r.daily {
		code = strings.Replace(code, "--cron '@every 2s'", "--rate 24h", 1)
	}
	if r.line != nil {
		return form{code, formOf(t, *r.line).crontab}
	}
	if strings.HasPrefix(code, "simba ") {
		return form{command: code}
	}
	if !strings.HasPrefix(code, "# simba:") {
		code = "# simba: name=job\n" + code
	}
	return form{"simba cron --name cron --failover crontab", code}
}

func TestJobsAsCommands(t *testing.T) {
	testtier.Long(t)
	program := filepath.Join(testmachine.ShortDir(t), "simba")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, root+"cmd/simba")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// These tests mostly wait, and t.Parallel would run only one for each processor. Starting a fleet
	// is costly, though, so a limit on that keeps a busy machine from missing renewals.
	starting := make(chan struct{}, 5)
	var tests sync.WaitGroup
	defer tests.Wait()
	tested := map[string]bool{}
	for _, f := range slices.Backward(faults) { // the outage takes longest
		for _, r := range table {
			if r.start != nil {
				continue
			}
			job, wantLoss := formOf(t, r), slices.Contains(r.loses, f)
			key := fmt.Sprint(job, f, wantLoss)
			if tested[key] {
				continue
			}
			tested[key] = true
			starting <- struct{}{}
			tests.Go(func() {
				started := sync.OnceFunc(func() { <-starting })
				defer started()
				t.Run(fmt.Sprint(r, "/", f), func(t *testing.T) {
					t.Logf("%q", job)
					l := newLedger(realTiming())
					replicas := startMachines(t, program, job, f, l)
					started()
					l.inject(f, replicas)
					l.judge(t, f, wantLoss)
					if !replicas.byCron && !r.daily {
						l.awaitLaterTick(t, l.patience)
					}
				})
			})
		}
	}
}

// machines is a fleet of commands that share a SQLite file. The first one has the first run.
type machines struct {
	t        *testing.T
	dir      string
	script   string
	env      []string
	byCron   bool // cron starts the command for each tick, and no supervisor replaces it
	db       *sql.DB
	all      []*testprocess.Process
	firstRun atomic.Int64 // its process id
}

func startMachines(t *testing.T, program string, job form, f fault, l *ledger) *machines {
	m := &machines{t: t, dir: testmachine.ShortDir(t), byCron: !regexp.MustCompile(`^simba (schedule|cron)`).MatchString(job.command)}
	// The guard of a killed simba may create files of the store while the folder is removed.
	t.Cleanup(func() {
		testprocess.Eventually(t, "the removal of the folder", func() bool { return os.RemoveAll(m.dir) == nil })
	})
	work := m.serveWork(l)
	m.script = "exec " + program + strings.TrimPrefix(strings.Replace(job.command, "WORK", work, 1), "simba")
	check(t, os.WriteFile(m.dir+"/crontab", []byte(strings.Replace(job.crontab, "WORK", work, 1)+"\n"), 0o600))
	m.env = []string{"PATH=" + os.Getenv("PATH"), "TZ=UTC", "GOMAXPROCS=1", "SIMBA_STORE=sqlite:" + m.dir + "/leases.db"}
	if !*fullTimes && (f == crash || f == outage) {
		m.env = append(m.env, "SIMBA_LEASE=6s")
	}
	m.start()
	l.awaitFirstRun(t)

	var err error
	m.db, err = sql.Open("sqlite", m.dir+"/leases.db?_txlock=immediate&_pragma=busy_timeout(60000)")
	check(t, err)
	t.Cleanup(func() { m.db.Close() })
	m.start()
	m.start()
	testprocess.Eventually(t, "the other replicas", func() bool {
		time.Sleep(100 * time.Millisecond)                 // many fleets ask at the same time
		if strings.Contains(job.command, "--timeout 0s") { // they skip the job
			return m.all[1].HasEnded() && m.all[2].HasEnded()
		}
		var replicas int
		check(t, m.db.QueryRow("SELECT count(DISTINCT label) FROM sessions").Scan(&replicas))
		return replicas == 3
	})
	return m
}

func (m *machines) start() {
	cmd := exec.Command("sh", "-c", m.script)
	cmd.Dir, cmd.Env = m.dir, m.env
	m.all = append(m.all, testprocess.Start(m.t, cmd))
}

func (m *machines) deploy() {
	for _, p := range m.all[:3] {
		p.Cmd.Process.Signal(syscall.SIGTERM) // fails if it has skipped the job
		if !closesWithin(p.Ended, gracePeriod) {
			m.t.Errorf("a replica still runs %v after SIGTERM", gracePeriod)
		}
		if !m.byCron {
			m.start()
		}
	}
}

func (m *machines) crash() {
	m.all[0].Kill()
	syscall.Kill(int(m.firstRun.Load()), syscall.SIGKILL) // fails if the guard was faster
}

// cutStore takes the write lock of the file, so that no replica can renew or record anything.
func (m *machines) cutStore() (restore func()) {
	tx, err := m.db.Begin()
	check(m.t, err)
	return func() { check(m.t, tx.Rollback()) }
}

// serveWork returns a command whose process lives as long as one run of the ledger.
func (m *machines) serveWork(l *ledger) (command string) {
	listener, err := net.Listen("unix", m.dir+"/work")
	check(m.t, err)
	m.t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go m.serveRun(conn, l)
		}
	}()
	return testmachine.Executable(m.t) + " work " + m.dir + "/work"
}

func (m *machines) serveRun(conn net.Conn, l *ledger) {
	defer conn.Close()
	var pid int64
	var tick string
	if _, err := fmt.Fscanf(bufio.NewReader(conn), "%d %q\n", &pid, &tick); err != nil {
		return // the process was stopped at its start
	}
	m.firstRun.CompareAndSwap(0, pid)
	ctx, cancel := context.WithCancel(m.t.Context())
	go func() {
		io.Copy(io.Discard, conn) // until the process has ended
		cancel()
	}()
	fmt.Fprintln(conn, l.work(ctx, tick) == nil)
}

// TestMain is also the command of serveWork.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "work" {
		os.Setenv("TZ", "UTC") // for simba.LocalZone; Go reads it only once, so a test cannot set it
		testmachine.UsePlainSettings()
		m.Run()
		return
	}
	var succeeded bool
	if conn, err := net.Dial("unix", os.Args[2]); err == nil {
		fmt.Fprintf(conn, "%d %q\n", os.Getpid(), os.Getenv("SIMBA_TICK"))
		fmt.Fscanln(conn, &succeeded)
	}
	if !succeeded {
		os.Exit(1)
	}
}
