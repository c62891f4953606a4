package cron

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/crontab"
)

// A Service runs the jobs of a crontab. Set all exported fields, and call Run once.
type Service struct {
	Client *simba.Client // the caller closes it after Run
	Log    *slog.Logger  // also gets the jobs' output, at the level info
	// OutputLog, unless nil, gets that output instead, so that a wait for it does not hold Log up.
	OutputLog *slog.Logger
	// Stdout and Stderr, unless nil, get the jobs' output instead of Log, with one write for each
	// line. They must be safe for concurrent use.
	Stdout, Stderr io.Writer
	// Execute runs the command of a job during a term, and returns nil if it has done its work.
	Execute func(context.Context, *simba.Term, *Launch) error
	// Hide removes the password of the store from a text.
	Hide func(string) string
	// Reload receives a value when the user asks to read the file again.
	Reload <-chan os.Signal
	// Abort is done when the user does not want to wait for the end of anything.
	Abort context.Context
	// Grace is how long the command of an @reboot line may take to end after SIGTERM.
	Grace time.Duration
	// StopSignal is that of [child.Config], for the commands that do not go through Execute.
	StopSignal syscall.Signal
	// LeaveRuns lets the runs of File.Failover live on when Run returns, unless they are exclusive.
	LeaveRuns bool

	mode  mode
	table atomic.Pointer[Table] // the version that applies
	mails outbox
}

// A mode decides where and when the lines run.
type mode interface {
	start(context.Context, *Table) error
	update(*Table) error
	aborted() <-chan struct{} // closed if the mode cannot continue
	stop() error              // waits for the runs; also follows a start that has failed
}

// Run runs the jobs of t, and of later versions of its file, until ctx is done. It then lets the
// current runs finish, and waits for their mails.
func (s *Service) Run(ctx context.Context, t *Table) (err error) {
	s.mode = &spreadMode{Service: s}
	if t.file.Failover {
		s.mode = &failoverMode{Service: s}
	}
	if err := s.Client.Subscribe(s.reportWait); err != nil {
		return err
	}
	s.table.Store(t)
	stopStartJobs := s.runStartJobs(t)
	if err = s.mode.start(ctx, t); err == nil {
		s.Log.Info("simba: running the crontab", "file", t.file.Path, "jobs", len(t.Jobs))
		go s.recordSources(ctx)
		go s.followFile(ctx) // not awaited, because a read from a network file system can hang
		select {
		case <-ctx.Done():
			if s.LeaveRuns {
				s.Log.Info("simba: stopping; runs that are not exclusive live on, unless a second signal kills them")
			} else {
				s.Log.Info("simba: stopping after the current runs; a second signal kills them")
			}
		case <-s.mode.aborted():
		}
	} else if ctx.Err() != nil {
		err = nil // it was still waiting for the other mode
	}
	err = cmp.Or(err, s.mode.stop())
	stopStartJobs()
	if s.Abort.Err() == nil {
		s.mails.Wait()
	}
	return err
}

// apply makes t the version that applies.
func (s *Service) apply(t *Table) error {
	s.table.Store(t)
	return s.mode.update(t)
}

func (s *Service) nameOf(j *crontab.Job) string { return s.table.Load().nameOf(j) }

// LogWarnings logs the warnings of a version.
func (t *Table) LogWarnings(log *slog.Logger) {
	for _, warning := range t.describe(t.Warnings) {
		log.Warn("simba: " + warning)
	}
}

// runStartJobs starts the @reboot lines. They prepare this machine, so they need no lease. stop
// ends those that still run, so that a restart does not start a second copy.
func (s *Service) runStartJobs(t *Table) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for _, j := range t.Jobs {
		if !j.AtStart() {
			continue
		}
		running.Go(func() {
			log := s.Log.With("name", t.nameOf(j))
			err := s.run(t, j, log, func(l *Launch) error { return s.executeAlone(ctx, l) })
			if err != nil && ctx.Err() == nil {
				log.Warn("simba: the job has failed", "err", err)
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// executeAlone runs a command without a lease, until it ends or ctx is done.
func (s *Service) executeAlone(ctx context.Context, l *Launch) error {
	config := child.Config{Grace: s.Grace, StopSignal: s.StopSignal}
	l.Apply(&config)
	p, err := child.Start(ctx, config)
	if err != nil {
		l.Stopped = ctx.Err() == nil
		return err
	}
	defer context.AfterFunc(ctx, func() { p.Stop(s.Abort) })()
	exit, err := p.Wait()
	if err == nil && exit.Code != 0 {
		return fmt.Errorf("exit code %d", exit.Code)
	}
	return cmp.Or(err, ctx.Err())
}
