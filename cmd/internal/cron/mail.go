package cron

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/cmd/internal/output"
)

const (
	maxMail     = 1 << 20 // bytes of output
	maxSubject  = 200     // characters of the command
	mailTimeout = time.Minute
)

// A mailBody is a writer that keeps the start of a job's output. It is safe for concurrent use. A
// nil body keeps nothing.
type mailBody struct {
	mu    sync.Mutex
	text  []byte
	size  int64 // of the whole output
	taken bool
}

// Write implements [io.Writer]. It never fails.
func (b *mailBody) Write(p []byte) (int, error) {
	if b == nil {
		return len(p), nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.taken {
		b.size += int64(len(p))
		b.text = append(b.text, p[:min(len(p), maxMail+maxSecret-len(b.text))]...)
	}
	return len(p), nil
}

// take returns the text for the mail. The body discards what a daemon writes later.
func (b *mailBody) take(hide func(string) string) string {
	if b == nil {
		return ""
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	text := hide(string(b.text))
	if b.size > int64(len(b.text)) {
		text = text[:max(len(text)-maxSecret, 0)]
		text += fmt.Sprintf("\n\nsimba: this is the start of %d bytes of output. The log has all of it.\n", b.size)
	}
	b.text, b.taken = nil, true
	return text
}

// findSendmail returns the path of sendmail, which is in PATH, /usr/sbin or /usr/lib.
func findSendmail() (string, error) {
	for _, name := range []string{"sendmail", "/usr/sbin/sendmail", "/usr/lib/sendmail"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", errors.New("there is no sendmail in PATH, /usr/sbin or /usr/lib")
}

// An outbox tracks the mails that are being sent. Unlike in a [sync.WaitGroup], Go may be called
// during Wait, because the events of a client arrive at any time.
type outbox struct {
	mu      sync.Mutex
	sending sync.WaitGroup
	closed  bool
}

// Go calls send in a goroutine.
func (o *outbox) Go(send func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		go send()
	} else {
		o.sending.Go(send)
	}
}

// Wait waits for the mails that were begun before its first call.
func (o *outbox) Wait() {
	o.mu.Lock()
	o.closed = true
	o.mu.Unlock()
	o.sending.Wait()
}

// notify mails a sentence about a job to its MAILTO, if it has one. It does not block.
//
// A stopped run can cause two mails: one for the stop, and one from the next machine if it finds no
// result. An @reboot line that is stopped when simba exits causes none. Like --check, a subject
// hides the passwords that it recognises in the command.
func (s *Service) notify(t *Table, j *crontab.Job, sentence string) {
	l := t.launchAs(t.accounts[j.User], j)
	l.dir = "/" // the job's folder may be the problem
	s.mailInBackground(t, j, l, s.Log.With("name", t.nameOf(j)), s.notice(sentence))
}

func (s *Service) notice(sentence string) string { return "simba: " + s.Hide(sentence) + "\n" }

// mailInBackground mails a text that is not empty. A slow mail system must not delay a result.
func (s *Service) mailInBackground(t *Table, j *crontab.Job, l *Launch, log *slog.Logger, text string) {
	if text == "" || len(j.Variables.Recipients()) == 0 {
		return
	}
	s.mails.Go(func() {
		if err := s.mail(t, j, l, text); err != nil {
			log.Error("simba: the output was not mailed", "err", s.Hide(err.Error()))
		}
	})
}

// mail sends the output of a run. sendmail has the user, the folder and the variables of the job.
func (s *Service) mail(t *Table, j *crontab.Job, l *Launch, body string) error {
	sendmail, err := findSendmail()
	if err != nil {
		return nil // the warning of the crontab has said so, and the log has the output
	}
	ctx, cancel := context.WithTimeout(s.Abort, mailTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, sendmail, append([]string{"-i"}, j.Variables.Recipients()...)...)
	complaint := output.NewTail(s.Hide)
	cmd.Env, cmd.Dir, cmd.Stderr, cmd.WaitDelay = l.env, l.dir, complaint, time.Second
	cmd.Stdin = strings.NewReader(s.mailHeader(t.accounts[j.User].name, j) + body)
	if err := child.RunAs(cmd, l.user); err != nil {
		return err
	}
	child.Detach(cmd)
	// A sendmail that delivers in the background keeps its streams open.
	if err := child.RunHelper(cmd); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s: %w: %s", sendmail, cmp.Or(ctx.Err(), err), complaint.Text(500))
	}
	return nil
}

// mailHeader returns the header of Debian's cron, without its copy of the environment.
func (s *Service) mailHeader(user string, j *crontab.Job) string {
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	subject := fmt.Sprintf("Cron <%s@%s> %.*s", user, host, maxSubject, displayed(s.Hide(j.Command)))
	var b strings.Builder
	for _, field := range [][2]string{
		{"From", cmp.Or(j.Variables["MAILFROM"], user+" (Cron Daemon)")},
		{"To", strings.Join(j.Variables.Recipients(), ", ")},
		{"Subject", mime.BEncoding.Encode("UTF-8", subject)},
		{"Date", time.Now().Format(time.RFC1123Z)},
		{"MIME-Version", "1.0"},
		{"Content-Type", cmp.Or(j.Variables["CONTENT_TYPE"], "text/plain; charset=UTF-8")},
		{"Content-Transfer-Encoding", cmp.Or(j.Variables["CONTENT_TRANSFER_ENCODING"], "8bit")},
		{"Auto-Submitted", "auto-generated"},
		{"X-Simba-Job", s.nameOf(j)},
	} {
		fmt.Fprintf(&b, "%s: %s\n", field[0], listing.Printable(s.Hide(field[1])))
	}
	return b.String() + "\n"
}
