package kubernetes_test

import (
	"fmt"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/kubernetes"
	"github.com/simba-go/simba/internal/ratio"
)

// An acquisition and a release are two requests, and a renewal is one.
func TestRequests(t *testing.T) {
	server := newAPIServer()
	address, _ := server.start(t, "127.0.0.1:0")
	client := drivertest.NewClient(t, openStore(t, smallServer(address).newNamespace(t)))
	session := client.OpenSession(drivertest.Timeout)
	client.MustRelease(session, "job", client.MustAcquire(session, "job"))
	count := func() int {
		server.mu.Lock()
		defer server.mu.Unlock()
		return server.requests["get"] + server.requests["POST"] + server.requests["PUT"] + server.requests["DELETE"]
	}
	// The first attempts may also count requests of the sweep that a new session starts.
	drivertest.Eventually(t, "an acquisition and a release are 2 requests", func() bool {
		before := count()
		client.MustRelease(session, "job", client.MustAcquire(session, "job"))
		return count()-before == 2
	})
	drivertest.Eventually(t, "a renewal is 1 request", func() bool {
		before := count()
		client.MustRenew(session)
		return count()-before == 1
	})
}

// Compares an acquisition and a release with two updates of an object by the client for the API alone.
func BenchmarkAcquireRelease(b *testing.B) {
	options := startServer(b).newNamespace(b)
	driver := drivertest.NewBench(b, openStore(b, options))
	records, err := kubernetes.OpenRecords(options)
	if err != nil {
		b.Fatal(err)
	}
	token, version := 1735689600000000, ""
	put := func() {
		token++ // the server does not write an object that has not changed
		value := fmt.Appendf(nil, `{"token":%d,"session":"LQ2QRJ3TLF5AOYEUEMVMRWDP47"}`, token)
		if version, err = records.Put(driver.Ctx, "lease/plain", value, version); err != nil {
			b.Fatal(err)
		}
	}
	put()
	ratio.Report(b, 10, driver.AcquireRelease, func(n int) {
		for range 2 * n {
			put()
		}
	})
}

// Compares a renewal with 10,000 leases to one with a single lease.
func BenchmarkRenewMany(b *testing.B) {
	server := startServer(b)
	drivertest.RenewMany(b, func() backend.Driver { return openStore(b, server.newNamespace(b)) })
}
