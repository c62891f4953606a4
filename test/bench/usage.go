package main

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba/internal/testkit/servers"
	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// usage is what a server uses of the machine.
type usage struct {
	cpu         time.Duration // since its start
	memory      float64       // bytes
	connections float64       // from this process
}

// usageOf reads Linux's /proc.
func usageOf(server *servers.Server) (u usage, err error) {
	u.cpu, u.memory, err = testprocess.Usage(server.Pid())
	if err != nil {
		return u, err
	}
	u.connections, err = connectionsTo(server.Addr)
	return u, err
}

// connectionsTo returns the number of connections from this machine to an address of the loopback interface.
func connectionsTo(addr string) (float64, error) {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, err
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		return 0, err
	}
	table, err := os.ReadFile("/proc/net/tcp")
	return float64(strings.Count(string(table), fmt.Sprintf(" 0100007F:%04X 01 ", number))), err
}
