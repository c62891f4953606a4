package week_test

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/postgres"
)

// folderVariable has the folder that real processes share. It makes the test binary one of them.
const folderVariable = "SIMBA_TEST_WEEK_DIR"

// runProcess runs the service until SIGTERM. Each line of its input is a webhook.
func runProcess(dir, label, url string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	journal, err := os.OpenFile(filepath.Join(dir, "journal"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	store, err := postgres.Open(ctx, url)
	if err != nil {
		return err
	}
	defer store.Close()
	logger := slog.New(slog.NewTextHandler(journal, nil)).With("process", label)
	client, err := simba.Open(ctx, store,
		simba.WithLabel(label), simba.WithLogger(logger), simba.WithFastTakeover(filepath.Join(dir, "alive")))
	if err != nil {
		return err
	}
	// The first tick of a rate comes immediately.
	s := &service{folder{dir, label, journal}, client, simba.Rate(day), time.Second, 10 * time.Minute, 0, 2, false, false, nil}
	if err := s.start(); err != nil {
		return err
	}
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			go s.handleWebhook(context.Background(), piece{"webhooks", lines.Text()}, 0) // the test repeats it
		}
	}()
	fmt.Println("ready")
	<-ctx.Done()
	return client.Close(ctx)
}

// folder implements [outside] with files. The journal gets lines of fields with tabs between them:
// "begin", "done" or "stopped", the process, the piece, and the leases that it holds.
type folder struct {
	dir, label string
	journal    *os.File
}

// work lasts as long as the file "hold" names the piece, so the test decides what meets what.
func (f folder) work(ctx context.Context, p piece, _ time.Duration, held ...string) error {
	write := func(what string) {
		fmt.Fprintln(f.journal, strings.Join(append([]string{what, f.label, p.String()}, held...), "\t"))
	}
	write("begin")
	err := f.await(ctx, "hold", func(text string) bool { return text == "" || !strings.HasSuffix(p.String(), text) })
	if err != nil {
		write("stopped")
		return err
	}
	write("done")
	return nil
}

// receive waits until the file "messages" has a byte at the offset.
func (f folder) receive(ctx context.Context, queue string, offset int) (piece, error) {
	return message(queue, offset), f.await(ctx, "messages", func(text string) bool { return offset < len(text) })
}

func (f folder) confirm(p piece) { fmt.Fprintf(f.journal, "confirmed\t%s\t%v\n", f.label, p) }

func (folder) recorded(_ string, fn simba.TaskFunc) simba.TaskFunc { return fn }

func (folder) waitWithin(string) func() { return func() {} }

func (folder) beat(string, time.Time) {}

func (folder) followExportTimes(func([]exportTime) error) error { return nil }

func (f folder) await(ctx context.Context, file string, ok func(text string) bool) error {
	for {
		time.Sleep(25 * time.Millisecond)
		text, _ := os.ReadFile(filepath.Join(f.dir, file)) // it may not exist yet
		if ctx.Err() != nil || ok(string(text)) {
			return ctx.Err()
		}
	}
}
