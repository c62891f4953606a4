package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// demo starts the processes and prints what they do.
type demo struct {
	mu        sync.Mutex
	out       io.Writer
	dir       string
	began     time.Time
	processes []*process
}

// print prints a line with the time since the start.
func (d *demo) print(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.out, "%6.2fs  %s\n", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
}

// process is one of the two processes that write.
type process struct {
	label  string
	cmd    *exec.Cmd
	in     io.WriteCloser
	lines  chan string // its output; closed at the end
	exited bool
}

func (d *demo) start(label string) (*process, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &process{label: label, cmd: exec.Command(exe, d.dir), lines: make(chan string, 100)}
	p.cmd.Env = append(os.Environ(), roleVariable+"="+label)
	p.cmd.Stderr = os.Stderr
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	d.processes = append(d.processes, p)
	go func() {
		defer close(p.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			d.print("the %s process (pid %d) %s", label, p.cmd.Process.Pid, lines.Text())
			p.lines <- lines.Text()
		}
	}()
	return p, nil
}

// takeoverTimeout is longer than a takeover needs.
const takeoverTimeout = 5 * lease

// stepTimeout is enough for a process to start and to write, also on a busy machine.
const stepTimeout = time.Minute

// waitFor waits for a line that contains the text.
func (p *process) waitFor(text string, limit time.Duration) error {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	for {
		select {
		case line, ok := <-p.lines:
			if !ok {
				p.exited = true
				return p.exitError()
			}
			if strings.Contains(line, text) {
				return nil
			}
		case <-timeout.C:
			return fmt.Errorf("the %s process has not printed %q within %v", p.label, text, limit)
		}
	}
}

// awaitTakeover waits until the process has written. It calls unblock each time that takes too long,
// because a process that was paused during a renewal holds the lock of the file of leases.
func (p *process) awaitTakeover(unblock func() error) error {
	began := time.Now()
	for p.waitFor("has written", takeoverTimeout) != nil {
		if p.exited {
			return p.exitError()
		}
		if time.Since(began) >= stepTimeout {
			return fmt.Errorf("the %s process has not taken over within %v", p.label, stepTimeout)
		}
		if err := unblock(); err != nil {
			return err
		}
	}
	return nil
}

func (p *process) exitError() error {
	return fmt.Errorf("the %s process has exited too early", p.label)
}

// allowToWrite lets the process write once more when it runs again.
func (p *process) allowToWrite() { fmt.Fprintln(p.in, "go on") }

// resumeBriefly lets a paused process run for a moment.
func (p *process) resumeBriefly() error {
	if err := p.resume(); err != nil {
		return err
	}
	time.Sleep(lease / 20)
	return p.stop()
}

// killProcesses ends all processes, paused or not.
func (d *demo) killProcesses() {
	for _, p := range d.processes {
		p.in.Close()
		p.cmd.Process.Kill()
		for range p.lines { // Wait requires that all output has been read
		}
		p.cmd.Wait()
	}
}
