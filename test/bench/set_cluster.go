package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// setCluster runs the replicas of a set as processes, and follows their reports.
type setCluster struct {
	entries int
	all     []*setProcess
	members []*setProcess // have been neither killed nor closed

	mu    sync.Mutex // guards calls, and the jobs of all processes
	calls callCounts
}

// setProcess is a process that runs [runSetReplica].
type setProcess struct {
	cmd   *exec.Cmd
	input io.Closer       // closing it closes the replica
	wait  func() error    // for the end of the process and of its reports
	jobs  map[string]bool // that it leads
}

// start adds a replica.
func (c *setCluster) start(url string, lease time.Duration) error {
	cmd := exec.Command(os.Args[0], url, strconv.Itoa(c.entries), lease.String())
	cmd.Env, cmd.Stderr = append(os.Environ(), setReplicaVariable+"=1"), os.Stderr
	input, err1 := cmd.StdinPipe()
	output, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p := &setProcess{cmd: cmd, input: input, jobs: make(map[string]bool)}
	var reading sync.WaitGroup
	reading.Go(func() { c.follow(p, output) })
	p.wait = sync.OnceValue(func() error {
		reading.Wait()
		return cmd.Wait()
	})
	c.all, c.members = append(c.all, p), append(c.members, p)
	return nil
}

// follow applies the reports of a process until it ends.
func (c *setCluster) follow(p *setProcess, output io.Reader) {
	reports := json.NewDecoder(output)
	for ended := false; !ended; {
		var report setReport
		ended = reports.Decode(&report) != nil
		c.mu.Lock()
		switch {
		case ended:
			clear(p.jobs)
		case report.Elected != "":
			p.jobs[report.Elected] = true
		case report.Revoked != "":
			delete(p.jobs, report.Revoked)
		default:
			c.calls.add(report.Call)
		}
		c.mu.Unlock()
	}
}

func (p *setProcess) kill() error {
	err := p.cmd.Process.Kill()
	p.wait() // its error is the signal
	return err
}

func (c *setCluster) stop() {
	for _, p := range c.all {
		p.kill() // fails if the process has ended
	}
}

// busiest returns the member that leads the most jobs, and their number.
func (c *setCluster) busiest() (*setProcess, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := slices.MaxFunc(c.members, func(a, b *setProcess) int { return len(a.jobs) - len(b.jobs) })
	return p, len(p.jobs)
}

// removeBusiest returns the busiest member, whose jobs count as leaderless from now on.
func (c *setCluster) removeBusiest() *setProcess {
	busiest, _ := c.busiest()
	c.members = slices.DeleteFunc(c.members, func(p *setProcess) bool { return p == busiest })
	return busiest
}

// leaderless returns the number of jobs that no member leads.
func (c *setCluster) leaderless() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := c.entries
	for i, p := range c.members {
		for job := range p.jobs {
			// The report of a job's new leader can overtake that of the old one.
			if !slices.ContainsFunc(c.members[:i], func(other *setProcess) bool { return other.jobs[job] }) {
				count--
			}
		}
	}
	return count
}

func (c *setCluster) isLed() bool { return c.leaderless() == 0 }

// isSpread reports whether all jobs have a leader, and no member has a tenth more than its share.
func (c *setCluster) isSpread() bool {
	_, most := c.busiest()
	share := c.entries/len(c.members) + 1
	return most <= share+share/10 && c.isLed()
}

// await waits until done returns true, or until the deadline.
func (c *setCluster) await(ctx context.Context, deadline time.Duration, done func() bool) setPhase {
	begun := time.Now()
	for !done() {
		if time.Since(begun) > deadline || ctx.Err() != nil {
			return setPhase{Took: time.Since(begun), Leaderless: c.leaderless()}
		}
		sleep(ctx, 100*time.Millisecond)
	}
	return setPhase{Took: time.Since(begun)}
}

func (c *setCluster) callCounts() callCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls
}

// cpu returns for how long all replicas have computed.
func (c *setCluster) cpu() (total time.Duration, err error) {
	for _, p := range c.all {
		if ended := p.cmd.ProcessState; ended != nil {
			total += ended.UserTime() + ended.SystemTime()
			continue
		}
		cpu, _, err := testprocess.Usage(p.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += cpu
	}
	return total, nil
}
