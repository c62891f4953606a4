package servers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// Etcd starts an etcd server with one member. program is that of backend/etcd/testserver. settings, as "name: value",
// are appended to the configuration.
func Etcd(program string, settings ...string) (*Server, error) {
	return start(singleEtcd(program, settings...))
}

func singleEtcd(program string, settings ...string) serverSpec {
	// The member has no others to talk to, so its own address does not matter.
	const alone = "listen-peer-urls: http://127.0.0.1:0\ninitial-advertise-peer-urls: http://127.0.0.1:1\ninitial-cluster: default=http://127.0.0.1:1"
	return etcd(program, alone, settings...)
}

func etcd(program, peers string, settings ...string) serverSpec {
	return serverSpec{
		program:    program,
		stopSignal: os.Kill,
		config: func(s *Server) (name, text string) {
			url := "http://" + s.Addr
			return "etcd.yaml", strings.Join(append([]string{
				"data-dir: " + filepath.Join(s.dir, "data"), "listen-client-urls: " + url, "advertise-client-urls: " + url,
				"log-level: error", peers,
				"heartbeat-interval: 100", "election-timeout: 500", // the shortest etcd lease is 1 s
			}, settings...), "\n") + "\n"
		},
		args: func(*Server) []string { return []string{"etcd.yaml"} },
		url:  func(s *Server) string { return fmt.Sprintf("etcd://%s/simba", s.Addr) },
		ping: pingEtcd,
	}
}

// pingEtcd returns nil if the server accepts clients and its cluster has a leader.
func pingEtcd(ctx context.Context, s *Server) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Addr+"/health", nil)
	if err != nil {
		return err
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	if answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("unexpected answer %s", answer.Status)
	}
	return errors.Join(err, answer.Body.Close())
}

// EtcdPeers are the ports that the members of a cluster use among themselves. Member i has the name "m" and i.
type EtcdPeers []int

// URL returns the address at which the other members reach member i.
func (p EtcdPeers) URL(i int) string { return "http://" + loopback(p[i]) }

// Members returns the value of the setting initial-cluster.
func (p EtcdPeers) Members() string {
	members := make([]string, len(p))
	for i := range p {
		members[i] = fmt.Sprintf("m%d=%s", i, p.URL(i))
	}
	return strings.Join(members, ",")
}

// Settings returns the lines of the configuration that make a server member i.
func (p EtcdPeers) Settings(i int) string {
	return fmt.Sprintf("name: m%d\nlisten-peer-urls: %s\ninitial-advertise-peer-urls: %[2]s\ninitial-cluster: %s", i, p.URL(i), p.Members())
}

// EtcdCluster starts n etcd servers that elect a leader.
func EtcdCluster(program string, n int, settings ...string) ([]*Server, error) {
	ports, err := FreePorts(n)
	if err != nil {
		return nil, err
	}
	return startAll(n, func(i int) serverSpec { return etcd(program, EtcdPeers(ports).Settings(i), settings...) })
}
