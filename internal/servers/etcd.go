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
	return etcd(program, func(s *Server) []string {
		// The member has no others to talk to, so its own address does not matter.
		return append([]string{
			"listen-peer-urls: http://127.0.0.1:0", "initial-advertise-peer-urls: http://127.0.0.1:1", "initial-cluster: default=http://127.0.0.1:1",
		}, settings...)
	})
}

// etcd returns the spec. It calls settings once the server has a port.
func etcd(program string, settings func(s *Server) []string) serverSpec {
	return serverSpec{
		program:    program,
		stopSignal: os.Kill,
		config: func(s *Server) (name, text string) {
			url := "http://" + s.Addr
			return "etcd.yaml", strings.Join(append([]string{
				"data-dir: " + filepath.Join(s.dir, "data"), "listen-client-urls: " + url, "advertise-client-urls: " + url,
				"log-level: error",
				"heartbeat-interval: 100", "election-timeout: 500", // the shortest etcd lease is 1 s
			}, settings(s)...), "\n") + "\n"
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

// EtcdCluster starts n etcd servers that elect a leader.
func EtcdCluster(program string, n int, settings ...string) ([]*Server, error) {
	peers := make([]string, n)
	members := make([]string, n)
	for i := range n {
		port, err := FreePort()
		if err != nil {
			return nil, err
		}
		peers[i] = fmt.Sprintf("http://127.0.0.1:%d", port)
		members[i] = fmt.Sprintf("m%d=%s", i, peers[i])
	}
	return startAll(n, func(i int) serverSpec {
		return etcd(program, func(*Server) []string {
			return append([]string{
				fmt.Sprintf("name: m%d", i), "listen-peer-urls: " + peers[i], "initial-advertise-peer-urls: " + peers[i],
				"initial-cluster: " + strings.Join(members, ","),
			}, settings...)
		})
	})
}
