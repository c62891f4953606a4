// Command copynotes copies the job records of a ZooKeeper namespace to a different one, which may be
// in a different ensemble:
//
//	copynotes FROM_URL TO_URL
//
// Stop all clients first, and run simba migrate --new for TO_URL. Notes keep their versions and the rest
// of their lifetimes, and replace only older ones. So the command is safe to interrupt and to repeat.
//
// Unlike simba copy, it compares no tokens, and ignores the holders of leases at FROM_URL. So it also
// works for a namespace that was restored from a backup. Check the tokens yourself:
//
//  1. Stop all clients, and run simba migrate --new --store TO_URL for a namespace that does not exist yet.
//  2. Run simba lock probe --store TO_URL -- printenv SIMBA_TOKEN. The token must exceed all that
//     your resources have seen. Each missing million is one second: wait that long, and begin again
//     with a further new namespace.
//  3. In the clone, run go run ./backend/zookeeper/copynotes FROM_URL TO_URL, and start the clients
//     with TO_URL.
//  4. Remove the old namespace with deleteall in zkCli.sh. With more than about 30,000 job records,
//     set CLIENT_JVMFLAGS=-Djute.maxbuffer=100000000 first.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/zookeeper"
	"github.com/simba-go/simba/schedule/jobs"
)

// timeout limits the time to connect.
const timeout = time.Minute

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: copynotes FROM_URL TO_URL")
		os.Exit(2)
	}
	copied, err := run(os.Args[1], os.Args[2])
	if err != nil {
		fmt.Fprintf(os.Stderr, "copynotes: after %d notes: %v\n", copied, err)
		os.Exit(1)
	}
	fmt.Printf("copied %d notes\n", copied)
}

func run(fromURL, toURL string) (copied int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	from, err := zookeeper.Open(ctx, fromURL)
	if err != nil {
		return 0, err
	}
	defer from.Close()
	to, err := zookeeper.Open(ctx, toURL)
	if err != nil {
		return 0, err
	}
	defer to.Close()
	quiet := simba.WithLogger(slog.New(slog.DiscardHandler))
	result, err := jobs.Copy(context.Background(), from, to, jobs.CopyOptions{Unchecked: true, Client: []simba.Option{quiet}})
	switch {
	case errors.Is(err, jobs.ErrNotFound): // the next step of the manual deletes the source
		return 0, errors.New("FROM_URL has no notes: check its namespace")
	case err != nil:
		return result.Written, err
	}
	return result.Records, nil
}
