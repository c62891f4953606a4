// Package demo starts, kills and checks the processes of simba demo.
package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/tty"
)

// processTimeout is how long a process may take to start or end.
const processTimeout = 10 * time.Second

// demoPause is the time between two steps, so that people can follow. Tests shorten it.
var demoPause = 1500 * time.Millisecond

// Config describes the simba run processes of a demo.
type Config struct {
	Name  string        // of the lease
	Lease time.Duration // the value of --lease
	Flags []string      // of each process
	Env   []string      // added to the environment of each process
	// Kill is done when the processes must end without a grace period.
	Kill context.Context
	// Holders asks the store who holds the lease.
	Holders func(context.Context) ([]simba.Holder, error)
}

// demo is one run of simba demo. Other goroutines only send to events; the one that calls runSteps uses all other fields.
type demo struct {
	Config
	start       time.Time
	records     *os.File // the end of the shared pipe that the processes write to
	events      chan func() error
	nodes       map[string]*demoNode
	check       leaderCheck
	vacantSince time.Time     // when the last leader was killed or ended, zero while a process leads
	gap         time.Duration // how long no process led before the current leader
}

// demoNode is a simba run process.
type demoNode struct {
	*child.Process
	stopping bool // the demo has killed it or asked it to end
	ended    bool
	killed   bool // it has ended by force
}

// Run shows the demo on the standard output. It returns an error if a check fails.
func Run(ctx context.Context, config Config) error {
	records, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer w.Close()
	d := &demo{Config: config, start: time.Now(), records: w, events: make(chan func() error), nodes: make(map[string]*demoNode)}
	ctx, cancel := context.WithCancel(ctx)
	defer d.stopAll()
	defer cancel()
	go d.readLines(ctx, records, d.addRecord)
	defer d.showStatus("")
	return d.runSteps(ctx)
}

// runSteps runs the steps of the demo, and checks all records meanwhile.
func (d *demo) runSteps(ctx context.Context) error {
	for _, name := range []string{"node-a", "node-b", "node-c"} {
		if err := d.startNode(ctx, name); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{
		func(ctx context.Context) error { return d.waitForLeader(ctx, 0) },
		d.pause, d.crash, d.pause, d.handover, d.pause, d.end,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	d.result("never two leaders at once: %d records, each under the newest token", d.check.records)
	d.result("tokens only grow: %s", strings.Trim(strings.ReplaceAll(fmt.Sprint(d.check.tokens), " ", " < "), "[]"))
	return nil
}

// crash kills the leader with a signal that it cannot catch, and starts it again after the takeover.
func (d *demo) crash(ctx context.Context) error {
	name, token := d.check.node, d.check.token
	d.nodes[name].stopping = true
	d.vacantSince = time.Now()
	d.nodes[name].Kill()
	d.print(name, "killed (kill -9): its lease is not released, and has to expire")
	if err := d.waitForLeader(ctx, token); err != nil {
		return err
	}
	d.result("takeover %v after the crash, with a lease of %v", rounded(d.gap), d.Lease)
	if err := d.pause(ctx); err != nil {
		return err
	}
	return d.startNode(ctx, name)
}

// handover asks the leader to end.
func (d *demo) handover(ctx context.Context) error {
	name, token := d.check.node, d.check.token
	asked := time.Now()
	d.stopNode(name)
	d.print(name, "asked to end (SIGTERM): it stops its CMD and releases the lease")
	if err := d.waitForLeader(ctx, token); err != nil {
		return err
	}
	if !d.check.orderly {
		d.print(name, "its CMD was killed instead of ending its work, so there was no handover")
		return nil
	}
	d.result("handover in %v, %v of it without a leader", rounded(time.Since(asked)), rounded(d.gap))
	d.result("the work of %s had ended before %s began", name, d.check.node)
	return nil
}

// end asks all processes to end, and checks that they have released the lease.
func (d *demo) end(ctx context.Context) error {
	for name := range d.nodes {
		d.stopNode(name)
	}
	err := d.waitUntil(ctx, "all processes to end", func() bool {
		for _, n := range d.nodes {
			if !n.ended {
				return false
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	holders, err := d.Holders(ctx)
	if err != nil {
		return err
	}
	if n := d.nodes[holders[0].Label]; n != nil && n.killed {
		d.print("all", "ended; %s had to be killed, so its lease has to expire", holders[0].Label)
		return nil
	}
	if holders[0].Held {
		return fmt.Errorf("all processes have ended, but %q is still held by %s", d.Name, holders[0].Label)
	}
	d.print("all", "ended, and the lease is free")
	return nil
}

// waitForLeader waits for a leader with a higher token than the last one.
func (d *demo) waitForLeader(ctx context.Context, last uint64) error {
	return d.waitUntil(ctx, fmt.Sprintf("a leader with a token above %d", last), func() bool { return d.check.token > last })
}

func (d *demo) pause(ctx context.Context) error {
	end := time.Now().Add(demoPause)
	return d.waitUntil(ctx, "", func() bool { return time.Now().After(end) })
}

// waitUntil handles events until done returns true.
func (d *demo) waitUntil(ctx context.Context, what string, done func() bool) error {
	timeout := time.After(processTimeout + 5*d.Lease)
	refresh := time.NewTicker(100 * time.Millisecond)
	defer refresh.Stop()
	for !done() {
		select {
		case handle := <-d.events:
			if err := handle(); err != nil {
				return err
			}
		case <-refresh.C:
			d.showStatus(d.status())
		case <-timeout:
			return fmt.Errorf("timed out waiting for %s", what)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// startNode starts simba run with the flags of the demo. The process ends with the demo, however that ends.
func (d *demo) startNode(ctx context.Context, name string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{exe, "run", d.Name, "--id", name}
	args = append(args, d.Flags...)
	input, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer input.Close()
	logs, stderr, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stderr.Close()
	go d.readLines(ctx, logs, func(line string) error {
		if _, message, ok := strings.Cut(line, "level="); ok {
			line = message
		}
		d.print(name, "%s", line)
		return nil
	})
	p, err := child.Start(ctx, child.Config{
		Args:  append(args, "--", exe, "demo-work", name),
		Env:   d.Env,
		Stdin: input, Stdout: d.records, Stderr: stderr, Grace: processTimeout,
	})
	if err != nil {
		return err
	}
	n := &demoNode{Process: p}
	d.nodes[name] = n
	d.print(name, "started, pid %d", p.PID())
	go func() {
		exit, err := p.Wait()
		d.send(ctx, func() error {
			n.ended = true
			n.killed = exit.Code == 128+int(syscall.SIGKILL)
			if n.stopping {
				return err
			}
			return errors.Join(fmt.Errorf("%s has ended by itself, with exit code %d", name, exit.Code), err)
		})
	}()
	return nil
}

// stopNode asks a process to end, and does not wait for that.
func (d *demo) stopNode(name string) {
	d.nodes[name].stopping = true
	go d.nodes[name].Stop(d.Kill)
}

// stopAll ends all processes, and waits for that.
func (d *demo) stopAll() {
	var stopping sync.WaitGroup
	for _, n := range d.nodes {
		stopping.Go(func() { n.Stop(d.Kill) })
	}
	stopping.Wait()
}

// readLines sends each line of a pipe to waitUntil, which calls handle for it.
func (d *demo) readLines(ctx context.Context, from *os.File, handle func(line string) error) {
	defer from.Close()
	for lines := bufio.NewScanner(from); lines.Scan(); {
		line := lines.Text()
		d.send(ctx, func() error { return handle(line) })
	}
}

func (d *demo) send(ctx context.Context, event func() error) {
	select {
	case d.events <- event:
	case <-ctx.Done():
	}
}

func (d *demo) addRecord(line string) error {
	last := d.check.token
	if err := d.check.add(line); err != nil {
		return err
	}
	switch {
	case d.check.ended:
		d.vacantSince = time.Now()
	case d.check.token != last:
		d.gap, d.vacantSince = time.Since(d.vacantSince), time.Time{}
		d.print(d.check.node, "leads with token %d", d.check.token)
	}
	return nil
}

// print shows an event of a process.
func (d *demo) print(node, format string, args ...any) {
	d.showStatus("")
	fmt.Printf("%6.2fs  %-6s  %s\n", time.Since(d.start).Seconds(), node, fmt.Sprintf(format, args...))
}

// result shows what the demo has measured or checked.
func (d *demo) result(format string, args ...any) {
	d.showStatus("")
	fmt.Printf("      ✓  %s\n", fmt.Sprintf(format, args...))
}

// status says who leads now, in less than 80 columns.
func (d *demo) status() string {
	switch {
	case d.check.token == 0 || d.check.ended:
		return "no leader"
	case !d.vacantSince.IsZero():
		left := max(0, d.Lease-time.Since(d.vacantSince))
		return fmt.Sprintf("no leader; the lease expires within %.1fs", left.Seconds())
	}
	return fmt.Sprintf("%s leads, and has written %d records", d.check.node, d.check.written)
}

// showStatus replaces the last line of a terminal, which is not part of the output.
func (d *demo) showStatus(text string) {
	if tty.IsTerminal(os.Stdout) {
		fmt.Print("\r\x1b[K")
		if text != "" {
			fmt.Print("         " + text)
		}
	}
}

// rounded returns a duration as people want to read it.
func rounded(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(10 * time.Millisecond)
}
