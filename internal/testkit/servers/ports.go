package servers

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Servers get ports below those of outgoing connections, one of which could otherwise take the port
// while its server is down. That includes the bus of a Redis cluster, whose port is 10,000 higher.
const firstPort, portCount = 12000, 10000

// reservations keeps the sockets of [reserve] from the garbage collector, which would close them.
var reservations sync.Map

// reserve claims a port until this process ends, by binding the UDP port with the same number. The
// TCP port is free until its server has started, and while that is down, so the tests of a different
// process could otherwise choose it too.
func reserve(port int) error {
	socket, err := net.ListenPacket("udp", loopback(port))
	if err == nil {
		reservations.Store(port, socket)
	}
	return err
}

// FreePort returns a port of the loopback interface that is free, and that it has not returned
// before, in this process or in a different one that still runs.
func FreePort() (port int, err error) {
	for range 100 {
		port = firstPort + rand.N(portCount)
		if err = reserve(port); err != nil {
			continue
		}
		var l net.Listener
		if l, err = net.Listen("tcp", loopback(port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, errors.Join(errors.New("servers: no free port"), err)
}

// FreePorts returns n results of [FreePort].
func FreePorts(n int) (ports []int, err error) {
	ports = make([]int, n)
	for i := range ports {
		if ports[i], err = FreePort(); err != nil {
			return nil, err
		}
	}
	return ports, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
