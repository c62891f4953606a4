package cron

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/cmd/internal/failover"
	"github.com/simba-go/simba/cmd/internal/human"
	"github.com/simba-go/simba/cmd/internal/output"
	"github.com/simba-go/simba/internal/redact/hide"
)

// run runs a job once through execute, logs its output, and mails it.
func (s *Service) run(t *Table, j *crontab.Job, log *slog.Logger, execute func(*Launch) error) error {
	l, err := t.launchOf(j)
	if err != nil {
		s.notify(t, j, err.Error())
		return err
	}
	body := new(mailBody)
	if len(j.Variables.Recipients()) == 0 {
		body = nil
	}
	if err := s.connect(l, j, body); err != nil {
		s.notify(t, j, "the job was not started: "+err.Error())
		return err
	}
	log.Info("simba: the job starts")
	start := time.Now()
	err = execute(l)
	l.Finish()
	if len(l.killed) > 0 {
		log.Warn("simba: processes of the job have not ended in time, so simba has sent them SIGKILL",
			"programs", strings.Join(l.killed, ", "))
	}
	if err == nil {
		log.Info("simba: the job has succeeded", "took", human.Duration(time.Since(start)))
	}
	text := body.take(l.hide)
	if err != nil && l.Stopped || text != "" && errors.Is(err, failover.ErrLeft) {
		text = s.notice("the run has not finished: "+hide.ErrorText(err)) + "\n" + text
	}
	s.mailInBackground(t, j, l, log, text)
	return err
}

// flushTimeout limits the wait for a log that is blocked.
const flushTimeout = 5 * time.Second

// connect gives a launch its streams.
func (s *Service) connect(l *Launch, j *crontab.Job, body *mailBody) (err error) {
	log := cmp.Or(s.OutputLog, s.Log).With("name", s.nameOf(j))
	var pipes []*output.Pipe
	l.hide = output.HidingVariables(s.Hide, l.env)
	outLog, errLog := newLineLog(log, "stdout", l.hide), newLineLog(log, "stderr", l.hide)
	outLog.passTo, errLog.passTo = s.Stdout, s.Stderr
	l.Stderr = output.NewTail(l.hide)
	l.Finish = sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		l.stdin.Close()
		for _, p := range pipes {
			p.Close(ctx)
		}
		if ctx.Err() == nil {
			outLog.flush()
			errLog.flush()
		}
	})
	defer func() {
		if err != nil {
			l.Finish()
		}
	}()
	if l.stdin, err = pipeWith(j.Input); err != nil {
		return err
	}
	stdout, err := output.NewPipe(body, outLog)
	if err != nil {
		return err
	}
	l.stdout, pipes = stdout.File, append(pipes, stdout)
	stderr, err := output.NewPipe(body, l.Stderr, errLog)
	if err != nil {
		return err
	}
	l.stderr, pipes = stderr.File, append(pipes, stderr)
	l.readers = append(l.readers, stdout.Reader(), stderr.Reader())
	return nil
}
