package cron

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestEachLineIsLogged(t *testing.T) {
	var log recording
	w := newLineLog(slog.New(slog.NewTextHandler(&log, nil)), "stdout", hidePassword)
	for _, part := range []string{"one\r\ntw", "o hun", "ter2\n\x1b[31mred"} {
		fmt.Fprint(w, part)
	}
	w.flush()
	var texts []string
	for line := range strings.Lines(log.take()) {
		_, text, _ := strings.Cut(line, "stream=stdout text=")
		texts = append(texts, text)
	}
	if got, want := strings.Join(texts, ""), "one\n\"two xxxxx\"\n\"\\x1b[31mred\"\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongOutputIsBoundedAndHidesThePassword(t *testing.T) {
	var log recording
	lines, body := newLineLog(slog.New(slog.NewTextHandler(&log, nil)), "stdout", hidePassword), new(mailBody)
	const chunks = 300
	chunk := "ter2" + strings.Repeat("#", 4089) + "hun" // each write ends within a password
	for range chunks {
		fmt.Fprint(lines, chunk)
		fmt.Fprint(body, chunk)
		if len(lines.line) > maxLogLine+maxSecret {
			t.Fatalf("the log holds %d bytes back", len(lines.line))
		}
	}
	if logged := log.take(); strings.Contains(logged, "hun") || strings.Count(logged, "#") < (chunks-5)*4089 {
		t.Errorf("the log of %d bytes has a part of the password, or lacks output", len(logged))
	}
	mail := body.take(hidePassword)
	end := fmt.Sprintf("this is the start of %d bytes of output. The log has all of it.\n", chunks*len(chunk))
	if strings.Contains(mail, "hun") || len(mail) > maxMail+100 || !strings.HasSuffix(mail, end) {
		t.Errorf("the mail has %d bytes, and ends with %q", len(mail), mail[len(mail)-100:])
	}
}

func TestPassedLinesStayWhole(t *testing.T) {
	var out recording
	a, b := &lineLog{hide: hidePassword, passTo: &out}, &lineLog{hide: hidePassword, passTo: &out}
	long := strings.Repeat("#", 4*maxLogLine)
	fmt.Fprint(a, long+"hun")
	fmt.Fprint(b, "\x1b[31m\"red\"\r\n\nno end")
	b.flush()
	fmt.Fprint(a, "ter2\n")
	const want = "\x1b[31m\"red\"\r\n\nno end\n#xxxxx\n"
	if got := strings.Replace(out.take(), long, "#", 1); got != want {
		t.Errorf("got %.100q, want %q", got, want)
	}
}
