package nats_test

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/goleak"

	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/nats"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// serverPort is the variable that makes the test binary a server on this port, with its data in the folder of its argument.
const serverPort = "SIMBA_TEST_NATS_PORT"

func TestMain(m *testing.M) {
	if port, err := strconv.Atoi(os.Getenv(serverPort)); err == nil {
		s, err := server.NewServer(serverOptions(os.Args[1], port))
		if err != nil {
			panic(err)
		}
		s.Start()
		if s.ReadyForConnections(drivertest.Timeout) {
			fmt.Println("started")
		}
		io.Copy(io.Discard, os.Stdin) // until the test ends
		os.Exit(0)
	}
	drivertest.RunInParallel()
	goleak.VerifyTestMain(m)
}

func serverOptions(folder string, port int) *server.Options {
	return &server.Options{Host: "127.0.0.1", Port: port, JetStream: true, StoreDir: folder, NoSigs: true, NoLog: true}
}

// startServer starts a server with JetStream, in this process. It keeps its data in folder.
func startServer(tb testing.TB, folder string, port int) *server.Server {
	tb.Helper()
	return startWith(tb, serverOptions(folder, port))
}

func startWith(tb testing.TB, options *server.Options) *server.Server {
	tb.Helper()
	testtier.Long(tb)
	s, err := server.NewServer(options)
	if err != nil {
		tb.Fatal(err)
	}
	s.Start()
	tb.Cleanup(func() { stopServer(s) })
	if !s.ReadyForConnections(drivertest.Timeout) {
		tb.Fatal("the server does not accept connections")
	}
	return s
}

func stopServer(s *server.Server) {
	s.Shutdown()
	s.WaitForShutdown()
}

var buckets atomic.Int64

// newBucket returns a URL with a bucket that no other test uses.
func newBucket(address string) string {
	return fmt.Sprintf("nats://%s/?bucket=test-%d", address, buckets.Add(1))
}

func openStore(tb testing.TB, url string) *nats.Store {
	tb.Helper()
	store, err := nats.Open(drivertest.Context(tb), url)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { store.Close() })
	if err := store.MigrateNew(drivertest.Context(tb)); err != nil {
		tb.Fatal(err)
	}
	return store
}
