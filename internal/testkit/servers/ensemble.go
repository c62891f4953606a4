package servers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Ensemble is a group of ZooKeeper servers that elect a leader.
type Ensemble struct {
	// Servers are the members. Servers[i] has the number i+1.
	Servers []*Server
	// The ports that the members use among themselves.
	quorumPorts, electionPorts []int
}

// Route returns the address at which member from connects to member to, instead of address, the port for followers. A test can
// return the address of a proxy.
type Route func(from, to int, address string) string

// NewEnsemble starts n ZooKeeper servers. A nil route changes no address. settings, as "name=value", are appended to the
// configuration of each server.
func NewEnsemble(n int, route Route, settings ...string) (*Ensemble, error) {
	ports, err := FreePorts(2 * n)
	if err != nil {
		return nil, err
	}
	e := &Ensemble{quorumPorts: ports[:n], electionPorts: ports[n:]}
	e.Servers, err = startAll(n, func(i int) serverSpec { return e.member(i, route, settings) })
	if err != nil {
		return nil, err
	}
	return e, nil
}

func (e *Ensemble) member(i int, route Route, settings []string) serverSpec {
	lines := []string{"initLimit=20", "syncLimit=20", "standaloneEnabled=false"}
	for j, port := range e.quorumPorts {
		address := loopback(port)
		if route != nil && i != j {
			address = route(i+1, j+1, address)
		}
		lines = append(lines, fmt.Sprintf("server.%d=%s:%d", j+1, address, e.electionPorts[j]))
	}
	spec := zookeeper(append(lines, settings...))
	prepare := spec.prepare
	spec.prepare = func(ctx context.Context, s *Server) error {
		if err := prepare(ctx, s); err != nil {
			return err
		}
		data := filepath.Join(s.dir, "data")
		if err := os.Mkdir(data, 0o700); err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(data, "myid"), fmt.Appendln(nil, i+1), 0o600)
	}
	return spec
}

// Leader returns the number of the member that leads, or an error if there is no leader.
func (e *Ensemble) Leader(ctx context.Context) (int, error) {
	for i, s := range e.Servers {
		if answer, err := s.FourLetters(ctx, "srvr"); err == nil && strings.Contains(answer, "Mode: leader") {
			return i + 1, nil
		}
	}
	return 0, errors.New("servers: the ensemble has no leader")
}

// Addrs returns the addresses for clients.
func (e *Ensemble) Addrs() []string {
	addrs := make([]string, len(e.Servers))
	for i, s := range e.Servers {
		addrs[i] = s.Addr
	}
	return addrs
}

// Stop ends all servers and removes their data. It may be called again.
func (e *Ensemble) Stop() error { return stopAll(e.Servers) }
