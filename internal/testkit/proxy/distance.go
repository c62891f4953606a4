package proxy

import (
	"io"
	"net"
	"slices"
	"time"
)

// AddedRoundTrip measures how much longer a request and its answer take through a proxy with this
// [Proxy.Delay] than without a proxy. It compares medians, with an echo server on loopback.
func AddedRoundTrip(delay time.Duration) (time.Duration, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			io.Copy(conn, conn) // until the client closes
			conn.Close()
		}
	}()
	direct, err := roundTrip(listener.Addr().String())
	if err != nil {
		return 0, err
	}
	p, err := New(listener.Addr().String())
	if err != nil {
		return 0, err
	}
	defer p.Close()
	p.Delay(delay)
	delayed, err := roundTrip(p.Addr)
	return delayed - direct, err
}

func roundTrip(addr string) (median time.Duration, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	times, b := make([]time.Duration, 51), []byte{0}
	for i := 0; i < len(times) && err == nil; i++ {
		began := time.Now()
		if _, err = conn.Write(b); err == nil {
			_, err = conn.Read(b)
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2], err
}
