// Command share shows how processes share the 24 partitions of a group. Start it in several terminals, each with another
// letter:
//
//	go run ./examples/share a
//	go run ./examples/share b
//	go run ./examples/share c
//
// Each terminal shows the owner of each partition, in a new line after each change. End a process with ^C, which hands
// over its partitions, or kill it, and see what the others do.
//
// Without a letter, the command does a rolling deployment by itself: it starts the processes a, b and c, and then replaces
// each by a new one, A, B and C. It fails if partitions are not balanced after each step. With --svg FILE it also draws
// the deployment.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/examples/share/internal/demo"
)

func main() {
	svg := flag.String("svg", "", "draw the deployment into this `FILE`")
	flag.Parse()
	var err error
	if flag.NArg() > 1 {
		err = fmt.Errorf("too many arguments: want one letter, or none for a rolling deployment, got %q", flag.Args())
	} else if letter := flag.Arg(0); letter != "" {
		path := os.Getenv(demo.PathVariable)
		if path == "" {
			path = filepath.Join(os.TempDir(), "simba-example-share.db")
		}
		err = join(letter, path)
	} else {
		err = demo.Deploy(os.Stdout, *svg, open)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// join makes this process a member of the group, until it gets a signal.
func join(letter, path string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, closeClient, err := open(ctx, letter, path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeClient()) }()
	group, err := client.Share("example", demo.Partitions, work)
	if err != nil {
		return err
	}
	go func() {
		<-ctx.Done()
		group.Leave(context.Background()) // hands over the partitions
	}()
	fmt.Printf("The owner of each of the %d partitions; a dot is a partition without an owner. ^C ends this process.\n\n", demo.Partitions)
	return errors.Join(demo.Watch(client, os.Stdout, group.Done()), group.Err())
}

// work is the task of each partition. A real one would handle the orders, tenants or queues of its partition, and pass
// the token to the database that it writes to.
func work(ctx context.Context, partition int, t *simba.Term) error {
	<-ctx.Done() // the partition moves to another process
	return nil
}

// open opens a client. Its label is the letter that the table shows.
func open(ctx context.Context, letter, path string) (client *simba.Client, closeClient func() error, err error) {
	client, err = simba.Connect(ctx, "sqlite:"+path, simba.WithLabel(letter), simba.WithLease(5*time.Second),
		simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, nil, err
	}
	return client, func() error { return client.Close(context.Background()) }, nil
}
