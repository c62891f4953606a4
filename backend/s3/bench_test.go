package s3_test

import (
	"bytes"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/ratio"
)

// An acquisition and a release are two writes, and a renewal is one.
func TestRequests(t *testing.T) {
	server := newServer()
	address, _ := server.start(t, "127.0.0.1:0")
	client := drivertest.NewClient(t, openStore(t, newPrefix(address)))
	session := client.OpenSession(drivertest.Timeout)
	client.MustRelease(session, "job", client.MustAcquire(session, "job"))
	expect := func(what string, want int, f func()) {
		t.Helper()
		count := func() int {
			server.mu.Lock()
			defer server.mu.Unlock()
			return server.requests["PUT"] + server.requests["DELETE"]
		}
		before := count()
		f()
		if got := count() - before; got != want {
			t.Errorf("%s makes %d writes; want %d", what, got, want)
		}
	}
	expect("an acquisition and a release", 2, func() { client.MustRelease(session, "job", client.MustAcquire(session, "job")) })
	expect("a renewal", 1, func() { client.MustRenew(session) })
}

// Compares an acquisition and a release with two conditional writes by the library alone.
func BenchmarkAcquireRelease(b *testing.B) {
	address, _ := newServer().start(b, "127.0.0.1:0")
	driver := drivertest.NewBench(b, openStore(b, newPrefix(address)))
	client := newClient(b, address)
	input := &awss3.PutObjectInput{Bucket: aws.String("test"), Key: aws.String("plain"), IfNoneMatch: aws.String("*")}
	values := [][]byte{
		[]byte(`{"token":1735689600000000,"session":"LQ2QRJ3TLF5AOYEUEMVMRWDP47"}`), []byte(`{"token":1735689600000000}`),
	}
	put := func(value []byte) {
		input.Body = bytes.NewReader(value)
		output, err := client.PutObject(driver.Ctx, input)
		if err != nil {
			b.Fatal(err)
		}
		input.IfMatch, input.IfNoneMatch = output.ETag, nil
	}
	ratio.Report(b, 10, driver.AcquireRelease, func(n int) {
		for range n {
			put(values[0])
			put(values[1])
		}
	})
}

// Compares a renewal with 10,000 leases to one with a single lease.
func BenchmarkRenewMany(b *testing.B) {
	address, _ := newServer().start(b, "127.0.0.1:0")
	drivertest.RenewMany(b, func() backend.Driver { return openStore(b, newPrefix(address)) })
}
