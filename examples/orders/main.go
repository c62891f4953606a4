// Command orders handles requests for orders, one at a time for each order. It starts three processes with 100 goroutines
// each. Every goroutine has one request and locks its order while it handles the request. Goroutines of the same process take
// turns, and the processes compete.
//
// The command prints by which process the requests for each order were handled, in the order in which that happened. It
// fails if two requests for one order were handled at the same time.
//
//	go run ./examples/orders
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
)

const (
	processes = "abc" // a letter for each
	requests  = 100   // for each process, and one goroutine for each request
	orders    = 20
)

// processVariable is an environment variable. If it is set, the program is the process with that letter.
const processVariable = "SIMBA_EXAMPLE_ORDERS"

func main() {
	var err error
	if letter := os.Getenv(processVariable); letter != "" {
		err = handleRequests(letter, os.Args[1])
	} else {
		err = run(os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// handleRequests is one of the processes.
func handleRequests(letter, path string) (err error) {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "sqlite:"+path, simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close(ctx)) }()

	errs := make([]error, requests)
	var wg sync.WaitGroup
	for i := range requests {
		wg.Go(func() {
			order := fmt.Sprintf("order-%02d", i%orders)
			errs[i] = client.WithLock(ctx, order, func(context.Context, *simba.Term) error {
				fmt.Println(order, letter, "begins")
				time.Sleep(time.Millisecond) // handle the request
				fmt.Println(order, letter, "ends")
				return nil
			})
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// run starts the processes, and prints and checks what they report.
func run(out io.Writer) (err error) {
	dir, err := os.MkdirTemp("", "simba-orders-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	// All processes write to one pipe, so that their lines arrive in the order in which they were written.
	reports, writer, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reports.Close()
	began := time.Now()
	var running []*exec.Cmd
	for _, letter := range processes {
		cmd := exec.Command(os.Args[0], filepath.Join(dir, "leases.db"))
		cmd.Env = append(os.Environ(), processVariable+"="+string(letter))
		cmd.Stdout, cmd.Stderr = writer, os.Stderr
		if err := cmd.Start(); err != nil {
			return errors.Join(err, writer.Close())
		}
		running = append(running, cmd)
	}
	if err := writer.Close(); err != nil { // the processes have it, and the pipe ends with the last of them
		return err
	}
	handled, err := readReports(reports)
	for _, cmd := range running {
		err = errors.Join(err, cmd.Wait())
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Processes a, b and c have handled the requests for each order in this sequence:\n\n")
	total := 0
	for i := range orders {
		order := fmt.Sprintf("order-%02d", i)
		total += len(handled[order])
		fmt.Fprintf(out, "%s  %s\n", order, strings.Join(handled[order], " "))
	}
	if want := len(processes) * requests; total != want {
		return fmt.Errorf("%d of %d requests were handled", total, want)
	}
	_, err = fmt.Fprintf(out, "\n%d requests in %v, never two at a time for one order\n", total, time.Since(began).Round(100*time.Millisecond))
	return err
}

// readReports returns which processes have handled the requests for each order. It returns an error if the handling of two
// requests for one order overlaps.
func readReports(reports io.Reader) (handled map[string][]string, err error) {
	handled = make(map[string][]string)
	current := make(map[string]string) // the process that handles a request, by order
	for lines := bufio.NewScanner(reports); lines.Scan(); {
		var order, letter, event string
		if _, err := fmt.Sscan(lines.Text(), &order, &letter, &event); err != nil {
			return nil, fmt.Errorf("unexpected report %q: %w", lines.Text(), err)
		}
		switch {
		case event == "ends":
			delete(current, order)
		case current[order] != "":
			return nil, fmt.Errorf("processes %s and %s handle %s at the same time", current[order], letter, order)
		default:
			current[order] = letter
			handled[order] = append(handled[order], letter)
		}
	}
	return handled, nil
}
