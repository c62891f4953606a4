package relay

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/simba-go/simba/internal/testkit/testmachine"
)

func TestMain(m *testing.M) {
	testmachine.UsePlainSettings()
	goleak.VerifyTestMain(m)
}

func TestRelay(t *testing.T) {
	address, stop, err := Serve(strings.ToUpper)
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := Call[string](t.Context(), address, "a"); got != "A" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, _, err := Call[string](t.Context(), "x"+address, "a"); err == nil {
		t.Errorf("a wrong secret has the answer %q", got)
	}
	if _, _, err := Call[string](t.Context(), address, strings.Repeat("a", maxMessage)); err == nil {
		t.Error("a request above the limit has an answer")
	}
	stop()
	if _, sent, err := Call[string](t.Context(), address, "a"); sent || err == nil {
		t.Errorf("after stop: sent %t, %v", sent, err)
	}
}

// A caller can give up, and stop waits for its request all the same.
func TestStopWaitsForHandler(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	var handled atomic.Bool
	proceed := make(chan struct{})
	address, stop, err := Serve(func(string) string {
		giveUp()
		<-proceed
		handled.Store(true)
		return ""
	})
	if err != nil {
		t.Fatal(err)
	}
	_, path, _ := strings.Cut(address, ":")
	if _, err := os.Stat(path); err == nil && runtime.GOOS == "linux" {
		t.Errorf("the socket %s is a file, which kill -9 would leave behind", path)
	}
	idle, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	if _, sent, err := Call[string](ctx, address, "a"); !sent || err == nil {
		t.Errorf("sent %t, %v", sent, err)
	}
	go func() {
		defer close(proceed)
		idle.SetReadDeadline(time.Now().Add(readTimeout - time.Second))
		if _, err := idle.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("stop has not closed an idle connection")
		}
	}()
	stop()
	if !handled.Load() {
		t.Error("stop has returned before the handler")
	}
}

// A request with the right secret and the wrong type must not reach the handler as a zero value.
func TestInvalidRequest(t *testing.T) {
	address, stop, err := Serve(strings.ToUpper)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	if got, sent, err := Call[string](t.Context(), address, 7); !sent || err == nil {
		t.Errorf("got %q, sent %t, %v", got, sent, err)
	}
}

func TestCallClosesItsConnection(t *testing.T) {
	path := socketPath()
	socket, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if _, _, err := Call[string](t.Context(), "secret:"+path, make(chan int)); err == nil {
		t.Error("a request that JSON cannot encode has an answer")
	}
	c, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(c); err != nil {
		t.Error(err)
	}
}

func TestSilentCallerIsDisconnected(t *testing.T) {
	defer func(d time.Duration) { readTimeout = d }(readTimeout)
	readTimeout = time.Millisecond
	address, stop, err := Serve(strings.ToUpper)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	_, path, _ := strings.Cut(address, ":")
	c, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(c); err != nil {
		t.Error(err)
	}
}
