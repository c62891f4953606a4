package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/simba-go/simba/internal/proxy"
)

// process is a worker that runs.
type process struct {
	cmd     *exec.Cmd
	journal string       // the path
	proxy   *proxy.Proxy // between it and the server; nil for a store without a server
	stderr  output
	ended   chan struct{}
}

// output keeps the end of what a process has printed.
type output struct {
	mu   sync.Mutex
	text []byte
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.text = append(o.text, p...); len(o.text) > 1<<16 {
		o.text = o.text[len(o.text)-1<<15:]
	}
	return len(p), nil
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

// start starts another process.
func (r *runner) start() error {
	r.started++
	p := &process{journal: filepath.Join(r.dir, strconv.Itoa(r.started)), ended: make(chan struct{})}
	if err := os.WriteFile(p.journal, nil, 0o600); err != nil {
		return err
	}
	url := r.store.url
	if r.store.addr != "" {
		var err error
		if p.proxy, err = proxy.New(r.store.addr); err != nil {
			return err
		}
		url = strings.Replace(url, r.store.addr, p.proxy.Addr, 1)
	}
	p.cmd = exec.Command(os.Args[0], cmp.Or(r.command, workerCommand), r.name, url, p.journal, r.lease.String())
	p.cmd.Env = append(os.Environ(), workerVariable+"=1", restVariable+"="+r.rest.String())
	p.cmd.Stderr = &p.stderr
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		p.cmd.Wait() // ProcessState has the result
		close(p.ended)
	}()
	r.processes = append(r.processes, p)
	return nil
}

func (p *process) String() string { return "process " + filepath.Base(p.journal) }

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// kill ends the process without a chance to release anything.
func (p *process) kill() error {
	p.cmd.Process.Kill() // fails if the process has ended
	<-p.ended
	return p.closeProxy()
}

// stop ends the process in the regular way.
func (p *process) stop() error {
	p.cmd.Process.Signal(syscall.SIGTERM) // fails if the process has ended
	select {
	case <-p.ended:
	case <-time.After(time.Minute):
		p.cmd.Process.Signal(syscall.SIGQUIT) // prints the stacks of its goroutines
		<-p.ended
		p.kill()
		return fmt.Errorf("a process did not end within a minute after SIGTERM:\n%s", p.stderr.String())
	}
	if err := p.closeProxy(); err != nil {
		return err
	}
	notReady := p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM // the process had not begun to wait for it
	if !p.cmd.ProcessState.Success() && !notReady {
		return fmt.Errorf("a process ended with %v:\n%s", p.cmd.ProcessState, p.stderr.String())
	}
	return nil
}

func (p *process) closeProxy() error {
	if p.proxy == nil {
		return nil
	}
	return p.proxy.Close()
}
