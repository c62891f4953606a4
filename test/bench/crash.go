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
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/servers"
)

// ownerVariable is set for the process that the measurement crash kills.
const ownerVariable = "SIMBA_BENCH_OWNER"

// sharedURL returns the URL by which other processes open the store, or "" if they cannot.
func (s *store) sharedURL() string {
	if s.server == nil || s.url != "" {
		return s.url
	}
	return servers.StoreURL(s.server.URL)
}

// withClient calls f with a client that has the default lease. dir is for [simba.WithFastTakeover].
func withClient(ctx context.Context, url, dir string, f func(*simba.Client) error) error {
	s, err := registry.Open(ctx, url)
	if err != nil {
		return err
	}
	c, err := simba.Open(ctx, s, simba.WithFastTakeover(dir), simba.WithLogger(slog.New(slog.DiscardHandler)))
	if err == nil {
		err = errors.Join(f(c), c.Close(ctx))
	}
	return errors.Join(err, s.Close())
}

// runOwner holds a lock until the end of its input and then exits, if this process was started for that.
func runOwner() {
	if os.Getenv(ownerVariable) == "" {
		return
	}
	ctx := context.Background()
	err := withClient(ctx, os.Args[1], os.Args[2], func(c *simba.Client) error {
		_, err := c.Lock(ctx, os.Args[3])
		if err == nil {
			fmt.Println("locked")
			_, err = io.Copy(io.Discard, os.Stdin)
		}
		return err
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// crash measures the time from kill -9 of a process until a waiting client has its lock: for programs
// with WithFastTakeover and, with the flag -simba, for the command.
func crash(ctx context.Context, c config, s *store, _ library) (figures, error) {
	f, url := figures{}, s.sharedURL()
	dir, err := os.MkdirTemp("", "simba-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	measure := func(median, longest, dir string, owner func(name string) *exec.Cmd) error {
		return withClient(ctx, url, dir, func(next *simba.Client) (err error) {
			waits := make([]time.Duration, c.rounds)
			for i := range waits {
				// The owners die at different times after the last poll.
				name, held := "crash-"+strconv.Itoa(i), c.turn+c.turn*time.Duration(i)/time.Duration(c.rounds)
				if waits[i], err = killOwner(ctx, owner(name), next, name, held); err != nil {
					return err
				}
			}
			slices.Sort(waits)
			f[median], f[longest] = milliseconds(waits[len(waits)/2]), milliseconds(waits[len(waits)-1])
			return nil
		})
	}
	err = measure(perLock, "longest ms", dir, func(name string) *exec.Cmd {
		cmd := exec.Command(os.Args[0], url, dir, name)
		cmd.Env = append(os.Environ(), ownerVariable+"=1")
		return cmd
	})
	if err != nil || c.simba == "" || s.name == "etcd" && !strings.HasSuffix(c.simba, "simba-all") {
		return f, err
	}
	return f, measure("command ms", "command longest ms", "", func(name string) *exec.Cmd {
		return exec.Command(c.simba, "lock", name, "--store", url, "--", "sh", "-c", "echo locked; exec cat")
	})
}

// killOwner starts a process that locks a name, kills it after the time held, and returns for how long
// next waits after that.
func killOwner(ctx context.Context, owner *exec.Cmd, next *simba.Client, name string, held time.Duration) (time.Duration, error) {
	owner.Stderr = os.Stderr
	_, err1 := owner.StdinPipe() // it stays open, unless this process ends
	out, err2 := owner.StdoutPipe()
	if err := errors.Join(err1, err2); err != nil {
		return 0, err
	}
	if err := owner.Start(); err != nil {
		return 0, err
	}
	defer owner.Wait()
	defer owner.Process.Kill()
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return 0, fmt.Errorf("the owner has not locked %s: %w", name, err)
	}
	killed := make(chan time.Time, 1)
	timer := time.AfterFunc(held, func() {
		killed <- time.Now()
		owner.Process.Kill()
	})
	l, err := next.Lock(ctx, name)
	locked := time.Now()
	if timer.Stop() || err != nil {
		return 0, errors.Join(fmt.Errorf("%s did not pass from a killed owner to the waiting client", name), err)
	}
	return locked.Sub(<-killed), l.Release(ctx)
}
