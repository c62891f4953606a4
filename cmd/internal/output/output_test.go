package output

import (
	"bytes"
	"os"
	"runtime"
	"strings"
	"testing"
)

func TestTail(t *testing.T) {
	hide := strings.NewReplacer("hunter2", "xxxxx").Replace
	for _, c := range []struct{ name, input, want string }{
		{"nothing", " \n\n", ""},
		{"lines", "one\r\n\n\ttwo  words\n", "one | two words"},
		{"colours and titles", "\x1b[1;31mred\x1b[0m\x1b]0;title\a\x00\u009b\u202e!", "red!"},
		{"any script", "ошибка 失败 \xff", "ошибка 失败 \ufffd"},
		{"a known password", "login hunter2, hun\x1b[0mter2", "login xxxxx, xxxxx"},
		{"other passwords", "db://u:pw@host password=pw", "[hidden] [hidden]"},
		{"the end counts", strings.Repeat("é", 50) + " ends", "..." + strings.Repeat("é", 11) + " ends"},
		{"a secret across the limit", "token=" + strings.Repeat("s", 99) + " no", "[hidden] no"},
		{"a secret across the buffer", "token=" + strings.Repeat("s", 2*tailSize) + " no", "no"},
	} {
		tail := NewTail(hide)
		for _, b := range []byte(c.input) {
			tail.Write([]byte{b})
		}
		if got := tail.Text(31); got != c.want || len(tail.end) > tailSize {
			t.Errorf("%s: got %q from %d bytes, want %q", c.name, got, len(tail.end), c.want)
		}
	}
}

func TestPipeCopiesAllDespiteAFailingWriter(t *testing.T) {
	var got bytes.Buffer
	p, err := NewPipe((*os.File)(nil), &got)
	if err != nil {
		t.Fatal(err)
	}
	want := bytes.Repeat([]byte("\x1b\xff\n"), 100_000)
	p.File.Write(want)
	p.Close(t.Context())
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("got %d bytes, want %d", got.Len(), len(want))
	}
}

type channelWriter chan string

func (c channelWriter) Write(p []byte) (int, error) {
	c <- string(p)
	return len(p), nil
}

func TestPipeDoesNotWaitForADaemon(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no daemon survives")
	}
	written := make(channelWriter, 2)
	p, err := NewPipe(written)
	if err != nil {
		t.Fatal(err)
	}
	daemon := p.File
	defer daemon.Close()
	p.File = nil // so that Close leaves the pipe open
	daemon.WriteString("before")
	p.Close(t.Context())
	if len(written) != 1 {
		t.Fatal("Close has returned before the output was copied")
	}
	daemon.WriteString(" after")
	if got := <-written + <-written; got != "before after" {
		t.Errorf("got %q", got)
	}
}
