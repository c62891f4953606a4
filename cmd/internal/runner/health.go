package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/output"
	"github.com/simba-go/simba/internal/wait"
)

// startInterval is the longest pause between two checks until CMD is healthy for the first time, so
// that a load balancer finds a new leader soon.
const startInterval = time.Second

// HealthCheck says how to find out whether CMD still works. The fields are those of Docker.
type HealthCheck struct {
	Command     string        // for the shell; its exit code 0 means healthy
	Interval    time.Duration // from the end of a check to the start of the next
	Timeout     time.Duration // after which a check is killed, and has failed
	Retries     int           // failures in a row that make CMD unhealthy
	StartPeriod time.Duration // in which failures do not count, until a check has succeeded

	healthy atomic.Int64 // number of CMDs that run and are healthy
}

// IsHealthy reports whether a CMD runs, has passed a check, and has not become unhealthy since.
func (h *HealthCheck) IsHealthy() bool { return h.healthy.Load() > 0 }

// unhealthyError is the cause with which a health check stops CMD.
type unhealthyError struct {
	failures int
	last     error
	since    time.Time // of the last check that has succeeded, or the start
}

func (e *unhealthyError) Error() string {
	return fmt.Sprintf("CMD is unhealthy (failed checks in a row: %d): %v", e.failures, e.last)
}

// watchHealth checks a CMD that has the variables env, and calls stopCMD if it is unhealthy. The caller
// calls stop when CMD ends or is to be stopped. wait returns when the last check is gone.
func (r *Runner) watchHealth(
	ctx context.Context, t *simba.Term, env []string, stopCMD context.CancelCauseFunc,
) (stop, wait func()) {
	if r.Health == nil {
		return func() {}, func() {}
	}
	ctx, stop = context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		check := func(ctx context.Context) error { return r.checkHealth(ctx, t, env) }
		if err := r.Health.watch(ctx, check); err != nil {
			r.Log.Warn("simba: stopping CMD", "name", t.Name(), "token", t.Token(), "cause", err.Error())
			stopCMD(err)
		}
	})
	return stop, running.Wait
}

// watch repeats check. It returns an error when CMD is unhealthy, and nil when ctx is done.
func (h *HealthCheck) watch(ctx context.Context, check func(context.Context) error) error {
	if started, err := h.awaitStart(ctx, check); !started {
		return err
	}
	h.healthy.Add(1)
	defer h.healthy.Add(-1)
	lastSuccess := time.Now()
	for failures := 0; wait.Sleep(ctx, h.Interval); {
		switch err := check(ctx); {
		case err == nil || ctx.Err() != nil:
			failures, lastSuccess = 0, time.Now()
		case failures+1 < h.Retries:
			failures++
		default:
			return &unhealthyError{h.Retries, err, lastSuccess}
		}
	}
	return nil
}

// awaitStart repeats check until it succeeds. It checks more often than watch, but counts only one
// failure in each interval, so that CMD has as much time to start as it has in Docker.
func (h *HealthCheck) awaitStart(ctx context.Context, check func(context.Context) error) (started bool, err error) {
	began := time.Now()
	countsFrom := began.Add(max(h.StartPeriod, h.Interval))
	for failures := 0; wait.Sleep(ctx, min(h.Interval, startInterval)); {
		counts := !time.Now().Before(countsFrom)
		switch err := check(ctx); {
		case ctx.Err() != nil:
		case err == nil:
			return true, nil
		case !counts:
		case failures+1 < h.Retries:
			failures++
			countsFrom = time.Now().Add(h.Interval)
		default:
			return false, &unhealthyError{h.Retries, err, began}
		}
	}
	return false, nil
}

// checkHealth runs the command of the health check once. Its error has the end of the output.
func (r *Runner) checkHealth(ctx context.Context, t *simba.Term, env []string) error {
	tail := output.NewTail(r.HidePassword)
	err := r.runCheck(ctx, t, env, tail)
	if err == nil || ctx.Err() != nil {
		return err
	}
	const outputSize = 200
	if text := tail.Text(outputSize); text != "" {
		err = fmt.Errorf("%w: %s", err, text)
	}
	r.Log.Debug("simba: a health check has failed", "name", t.Name(), "cause", err.Error())
	return err
}

func (r *Runner) runCheck(ctx context.Context, t *simba.Term, env []string, tail *output.Tail) error {
	stdin, err := os.Open(os.DevNull)
	if err != nil {
		return err
	}
	defer stdin.Close()
	pipe, err := output.NewPipe(tail)
	if err != nil {
		return err
	}
	defer pipe.Close(ctx)
	ctx, cancel := context.WithTimeout(ctx, r.Health.Timeout)
	defer cancel()
	// Like CMD, the check has a guard, so that it cannot outlive simba. Any guard may be the last one,
	// which closes the session after a crash.
	p, err := child.Start(ctx, child.Config{
		Args: ShellCommand(r.Health.Command), Env: env, NoTerminal: true,
		Stdin: stdin, Stdout: pipe.File, Stderr: pipe.File, Descendants: child.StopSession, Will: r.Will(t),
	})
	if err != nil {
		return err
	}
	select {
	case <-p.Done():
	case <-ctx.Done():
		p.Stop(ctx)
		return fmt.Errorf("the check took longer than %v", r.Health.Timeout)
	}
	exit, err := p.Wait()
	if exit.Code != 0 {
		return errors.Join(fmt.Errorf("the check has exited with %d", exit.Code), err)
	}
	return nil
}

// ShellCommand returns the program and the arguments that run the line of a health check.
func ShellCommand(line string) []string {
	if runtime.GOOS == "windows" {
		return []string{"cmd", "/S", "/C", line}
	}
	return []string{"/bin/sh", "-c", line}
}
