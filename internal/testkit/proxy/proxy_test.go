package proxy

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	testTimeout = 10 * time.Second
	// silence is how long a test waits to see that no data arrives.
	silence = 50 * time.Millisecond
)

// hangUp is the line at which an echoServer closes the connection without an answer.
const hangUp = "hang up"

// echoServer answers each line with the same line, and counts the lines.
type echoServer struct {
	addr  string
	lines atomic.Int64
}

func startEcho(t *testing.T) *echoServer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	e := &echoServer{addr: l.Addr().String()}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer c.Close()
				for lines := bufio.NewScanner(c); lines.Scan() && lines.Text() != hangUp; {
					e.lines.Add(1)
					fmt.Fprintln(c, lines.Text())
				}
			})
		}
	})
	t.Cleanup(func() {
		l.Close()
		running.Wait()
	})
	return e
}

// startProxy starts a proxy in front of a new echoServer.
func startProxy(t *testing.T) (*Proxy, *echoServer) {
	e := startEcho(t)
	p, err := New(e.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p, e
}

// client is a connection through the proxy.
type client struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func dial(t *testing.T, p *Proxy) *client {
	t.Helper()
	c, err := net.Dial("tcp", p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &client{c, t, bufio.NewReader(c)}
}

func (c *client) writeLine(line string) {
	c.t.Helper()
	if _, err := fmt.Fprintln(c, line); err != nil {
		c.t.Fatal(err)
	}
}

// readLine reads a line. After the timeout it returns the part that has arrived.
func (c *client) readLine(timeout time.Duration) (string, error) {
	c.SetReadDeadline(time.Now().Add(timeout))
	line, err := c.r.ReadString('\n')
	return strings.TrimSpace(line), err
}

func (c *client) expectLine(want string) {
	c.t.Helper()
	if got, err := c.readLine(testTimeout); got != want || err != nil {
		c.t.Fatalf("got %q, %v, want %q", got, err, want)
	}
}

// expectOnly checks that no data follows want, and that the connection stays open.
func (c *client) expectOnly(want string) {
	c.t.Helper()
	c.SetReadDeadline(time.Now().Add(testTimeout))
	if got, err := c.r.Peek(len(want)); err != nil {
		c.t.Fatalf("got %q, %v, want %q", got, err, want)
	}
	if got, err := c.readLine(silence); got != want || !errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("got %q, %v, want %q and no more", got, err, want)
	}
}

func (c *client) expectClosed() {
	c.t.Helper()
	if got, err := c.readLine(testTimeout); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		c.t.Fatalf("got %q, %v, want a closed connection", got, err)
	}
}

// waitForLines waits until the server has read that many lines.
func (e *echoServer) waitForLines(t *testing.T, lines int64) {
	t.Helper()
	for end := time.Now().Add(testTimeout); e.lines.Load() != lines; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the server has read %d lines, want %d", e.lines.Load(), lines)
		}
	}
}

// waitForLoss waits until the proxy has dropped that many bytes of responses.
func waitForLoss(t *testing.T, p *Proxy, bytes int) {
	t.Helper()
	lost := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.lost
	}
	for end := time.Now().Add(testTimeout); lost() != bytes; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the proxy has dropped %d bytes, want %d", lost(), bytes)
		}
	}
}

func TestCut(t *testing.T) {
	p, _ := startProxy(t)
	a, b := dial(t, p), dial(t, p)
	a.writeLine("a")
	a.expectLine("a")
	b.writeLine("b")
	b.expectLine("b")
	p.Cut()
	a.expectClosed()
	b.expectClosed()
	c := dial(t, p)
	c.writeLine("c")
	c.expectLine("c")
}

// After a broken connection, pgx sends such a request in the background, to cancel its call.
func TestCutNextAnswerOutlastsARequestWithoutAnAnswer(t *testing.T) {
	p, _ := startProxy(t)
	done := p.CutNextAnswer("")
	a, b := dial(t, p), dial(t, p)
	a.writeLine(hangUp)
	a.expectClosed()
	b.writeLine("is lost")
	b.expectClosed()
	if !done() {
		t.Error("no answer was lost")
	}
}

func TestCutNextAnswer(t *testing.T) {
	p, e := startProxy(t)
	done := p.CutNextAnswer("lost")
	a, b := dial(t, p), dial(t, p)
	a.writeLine("other")
	a.expectLine("other")
	early := done()
	a.writeLine("is lost")
	a.expectClosed()
	if early || !done() || e.lines.Load() != 2 {
		t.Errorf("done is %t before and %t after the request, and the server has read %d lines", early, done(), e.lines.Load())
	}
	b.writeLine("is lost")
	b.expectLine("is lost")
}

func TestStall(t *testing.T) {
	p, e := startProxy(t)
	c := dial(t, p)
	c.writeLine("before")
	c.expectLine("before")
	p.Stall()
	late := dial(t, p)
	late.writeLine("late")
	c.writeLine("held back")
	c.expectOnly("")
	late.expectOnly("")
	e.waitForLines(t, 1)
	p.Pass()
	c.expectLine("held back")
	late.expectLine("late")
}

func TestDropAnswers(t *testing.T) {
	p, e := startProxy(t)
	c := dial(t, p)
	p.DropAnswers(3)
	c.writeLine("12345")
	c.expectOnly("123")
	c.writeLine("lost")
	e.waitForLines(t, 2)
	waitForLoss(t, p, len("45\nlost\n"))
	c.expectOnly("")
	p.Pass()
	c.writeLine("again")
	c.expectLine("again")
}

func TestCutAnswers(t *testing.T) {
	p, e := startProxy(t)
	c := dial(t, p)
	p.CutAnswers(len("12\n") + 1)
	c.writeLine("12")
	c.expectLine("12")
	c.writeLine("34")
	c.expectClosed() // whether "3" arrives before the reset is up to the kernel
	e.waitForLines(t, 2)
	p.Pass()
	c = dial(t, p)
	c.writeLine("56")
	c.expectLine("56")
}

// TestClose closes a proxy that stalls. goleak finds goroutines that remain.
func TestClose(t *testing.T) {
	p, e := startProxy(t)
	c := dial(t, p)
	c.writeLine("1")
	c.expectLine("1")
	p.Stall()
	c.writeLine("2")
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	c.expectClosed()
	e.waitForLines(t, 1)
	if c, err := net.Dial("tcp", p.Addr); err == nil {
		c.Close()
		t.Error("it still accepts connections")
	}
	if err := p.Close(); err != nil {
		t.Errorf("a second Close: %v", err)
	}
}

// TestNoServer: if the server does not exist, the proxy closes the connection.
func TestNoServer(t *testing.T) {
	p, err := New("127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	dial(t, p).expectClosed()
}
