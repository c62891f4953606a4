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

	"github.com/simba-go/simba/internal/testkit/proxy"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// process is a worker that runs.
type process struct {
	*testprocess.Child
	journal string       // the path
	proxy   *proxy.Proxy // between it and the server; nil for a store without a server
	stderr  output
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
func (r *runner) start() (err error) {
	var connection *proxy.Proxy
	url := r.store.url
	if r.store.addr != "" {
		if connection, err = proxy.New(r.store.addr); err != nil {
			return err
		}
		url = strings.Replace(url, r.store.addr, connection.Addr, 1)
	}
	p, err := r.launch(os.Args[0], cmp.Or(r.command, workerCommand), url, r.lease.String())
	if err != nil {
		return err
	}
	p.proxy = connection
	r.processes = append(r.processes, p)
	return nil
}

// launch starts a worker with a new journal. last is its last argument.
func (r *runner) launch(program, command, url, last string) (p *process, err error) {
	r.started++
	p = &process{journal: filepath.Join(r.dir, strconv.Itoa(r.started))}
	if err := os.WriteFile(p.journal, nil, 0o600); err != nil {
		return nil, err
	}
	cmd := exec.Command(program, command, r.name, url, p.journal, last)
	cmd.Env = append(os.Environ(), workerVariable+"="+strconv.Itoa(r.started), restVariable+"="+r.rest.String())
	cmd.Stderr = &p.stderr
	p.Child, err = testprocess.Launch(cmd)
	return p, err
}

func (p *process) String() string { return "process " + filepath.Base(p.journal) }

// kill ends the process without a chance to release anything.
func (p *process) kill() error {
	p.Kill()
	return p.closeProxy()
}

// stop ends the process in the regular way.
func (p *process) stop() error {
	p.Cmd.Process.Signal(syscall.SIGTERM) // fails if the process has ended
	select {
	case <-p.Ended:
	case <-time.After(time.Minute):
		p.Cmd.Process.Signal(syscall.SIGQUIT) // prints the stacks of its goroutines
		<-p.Ended
		p.kill()
		return fmt.Errorf("a process did not end within a minute after SIGTERM:\n%s", p.stderr.String())
	}
	if err := p.closeProxy(); err != nil {
		return err
	}
	notReady := p.Cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM // the process had not begun to wait for it
	if !p.Cmd.ProcessState.Success() && !notReady {
		return fmt.Errorf("a process ended with %v:\n%s", p.Cmd.ProcessState, p.stderr.String())
	}
	return nil
}

func (p *process) closeProxy() error {
	if p.proxy == nil {
		return nil
	}
	return p.proxy.Close()
}
