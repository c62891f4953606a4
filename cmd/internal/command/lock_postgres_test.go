package command

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/simba-go/simba/internal/testkit/servers"
)

// TestAnswersOfAFreeLockOnPostgres: the command waits for the login, the checks of the server, the
// session, the mark of a copy, the queue, the readers, the name, the release, its notification, and
// the end of the session.
func TestAnswersOfAFreeLockOnPostgres(t *testing.T) {
	t.Parallel()
	server, err := servers.Postgres()
	servers.Check(t, err)
	t.Cleanup(func() { server.Stop() })
	var answers atomic.Int64
	w := newTestEnv(t)
	w.env = append(w.env, "SIMBA_STORE=postgres://postgres@"+countAnswers(t, server.Addr, &answers)+"/postgres?sslmode=disable")
	w.run("migrate")
	var counts []int64
	for range 5 { // a process that stalls on a busy machine also pings, or opens a second connection
		answers.Store(0)
		w.mustRun("lock", "x", "--", "true")
		if counts = append(counts, answers.Load()); answers.Load() <= 10 {
			return
		}
	}
	t.Errorf("the commands have waited for %v answers, want at most 10", counts)
}

// countAnswers returns the address of a relay to target. It counts how often the server begins to
// answer, on all connections together.
func countAnswers(t *testing.T, target string, answers *atomic.Int64) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	forward := func(to, from net.Conn, seen func()) {
		defer to.Close()
		io.Copy(io.MultiWriter(signalWriter(seen), to), from)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			var hasAsked atomic.Bool
			go forward(server, client, func() { hasAsked.Store(true) })
			go forward(client, server, func() {
				if hasAsked.Swap(false) {
					answers.Add(1)
				}
			})
		}
	}()
	return listener.Addr().String()
}

// signalWriter calls itself for each write, and discards the data.
type signalWriter func()

func (w signalWriter) Write(p []byte) (int, error) {
	w()
	return len(p), nil
}
