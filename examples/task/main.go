// Command task sends letters, on one of the processes that were started with the same folder. It records its progress in a
// file that it writes with the fencing token. When a process gets SIGTERM, it finishes its current letter before the next
// process continues. When a process is killed, the next one continues after the lease has expired.
//
// Start it in several terminals. End one process with Ctrl+C and another with SIGKILL, and see which one continues, and where.
//
//	go run ./examples/task [FOLDER]
package main

import (
	"context"
	"errors"
	"io/fs"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/fence/fencefile"
)

const (
	lease  = 2 * time.Second // short, so that a takeover is quick to see
	letter = 300 * time.Millisecond
)

var out = log.New(os.Stdout, "", 0)

func main() {
	dir := filepath.Join(os.TempDir(), "simba-task")
	if len(os.Args) > 1 {
		dir = os.Args[1]
	}
	if err := run(dir); err != nil {
		log.Fatal(err)
	}
}

// run returns after SIGINT or SIGTERM.
func run(dir string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	client, err := simba.Connect(ctx, "sqlite:"+filepath.Join(dir, "leases.db"),
		simba.WithLease(lease), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	// Close stops the task: it cancels its context, waits for it, and lets another process continue.
	defer func() { err = errors.Join(err, client.Close(context.Background())) }()

	progress := &progress{path: filepath.Join(dir, "sent")}
	progress.guard = fencefile.New(progress.path)
	// After a failure another process tries. With simba.Restart the task would run again on this one.
	if _, err := client.Run("mailer", progress.send, simba.OnFailure(simba.StepDown)); err != nil {
		return err
	}
	out.Printf("process %d takes part in %s", os.Getpid(), dir)
	<-ctx.Done()
	signal.Reset(os.Interrupt) // a second Ctrl-C does not wait for running work
	return nil
}

// progress is a file with the number of letters that were sent.
type progress struct {
	path  string
	guard *fencefile.Guard
}

// send is the task. In a handover its context is cancelled while the term stays valid, so it can finish its letter.
func (p *progress) send(ctx context.Context, t *simba.Term) error {
	sent, err := p.load(ctx, t.Token())
	if err != nil {
		return err
	}
	out.Printf("continues after %d", sent)
	for ctx.Err() == nil {
		time.Sleep(letter) // send a letter, without interruption
		sent++
		if err := p.save(t.Token(), sent); err != nil {
			out.Printf("has not sent %d: %v", sent, err)
			return err
		}
		out.Printf("has sent %d", sent)
	}
	out.Printf("stops after %d: %v", sent, context.Cause(ctx))
	return nil
}

// load locks former leaders out before it reads, so that they cannot change the number afterwards.
func (p *progress) load(ctx context.Context, token uint64) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	if err := p.guard.Check(ctx, token); err != nil {
		return 0, err
	}
	text, err := os.ReadFile(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(text))
}

// save fails if a later leader has written. It does not use the task's context, because the task also saves after that is
// cancelled.
func (p *progress) save(token uint64, sent int) error {
	ctx, cancel := context.WithTimeout(context.Background(), lease)
	defer cancel()
	return p.guard.WriteFile(ctx, token, []byte(strconv.Itoa(sent)), 0o644)
}
