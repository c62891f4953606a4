package servers

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Redis starts a Redis server that keeps its data when it is killed. args are appended to its command line, for example "--cluster-enabled", "yes".
func Redis(args ...string) (*Server, error) { return start(redis(args...)) }

func redis(args ...string) serverSpec {
	return serverSpec{
		program:    "redis-server",
		stopSignal: os.Kill,
		prepare:    func(_ context.Context, s *Server) error { return os.Mkdir(filepath.Join(s.dir, "data"), 0o700) },
		args: func(s *Server) []string {
			return append([]string{
				"--port", strconv.Itoa(s.port), "--bind", "127.0.0.1", "--dir", filepath.Join(s.dir, "data"),
				"--save", "", "--appendonly", "yes", "--appendfsync", "no",
			}, args...)
		},
		url:  func(s *Server) string { return fmt.Sprintf("redis://%s/0", s.Addr) },
		ping: pingRedis,
	}
}

// pingRedis returns nil if the server answers, also if it requires a password.
func pingRedis(ctx context.Context, s *Server) error {
	answer, err := s.redisCommand(ctx, "PING")
	switch {
	case err != nil && strings.Contains(err.Error(), "NOAUTH"):
		return nil
	case err == nil && answer != "PONG":
		return fmt.Errorf("unexpected answer %q", answer)
	}
	return err
}

// redisCommand sends a command and returns the answer. It uses no client library, because those log each error.
func (s *Server) redisCommand(ctx context.Context, command string) (string, error) {
	conn, err := s.send(ctx, command+"\r\n")
	if err != nil {
		return "", err
	}
	defer conn.Close()
	r := bufio.NewReader(conn)
	line, err := r.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimSpace(line)
	if length, isText := strings.CutPrefix(line, "$"); isText {
		n, err := strconv.Atoi(length)
		if err != nil {
			return "", fmt.Errorf("unexpected answer %q", line)
		}
		text := make([]byte, n)
		_, err = io.ReadFull(r, text)
		return string(text), err
	}
	if problem, failed := strings.CutPrefix(line, "-"); failed {
		return "", fmt.Errorf("%s: %s", command, problem)
	}
	return strings.TrimLeft(line, "+:"), nil
}

// RedisSentinel starts a Sentinel that watches a master under the name "mymaster". It considers the master down after half a second
// without an answer, and promotes a replica without other Sentinels.
func RedisSentinel(master *Server) (*Server, error) {
	return start(serverSpec{
		program:    "redis-server",
		stopSignal: os.Kill,
		prepare: func(_ context.Context, s *Server) error {
			return os.WriteFile(s.Path("sentinel.conf"), []byte(SentinelConfig("mymaster", master, 1, 500*time.Millisecond)), 0o600)
		},
		args: func(s *Server) []string {
			return []string{s.Path("sentinel.conf"), "--sentinel", "--port", strconv.Itoa(s.port), "--bind", "127.0.0.1", "--dir", s.dir}
		},
		url:  func(s *Server) string { return fmt.Sprintf("redis://%s/0?master_name=mymaster", s.Addr) },
		ping: pingRedis,
	})
}

// SentinelConfig returns the lines that make a Sentinel watch a master under a name. It begins a
// failover when quorum Sentinels have had no answer for the time down.
func SentinelConfig(name string, master *Server, quorum int, down time.Duration) string {
	return fmt.Sprintf("sentinel monitor %[1]s 127.0.0.1 %[2]d %[3]d\nsentinel down-after-milliseconds %[1]s %[4]d\n"+
		"sentinel failover-timeout %[1]s 5000\n", name, master.port, quorum, down.Milliseconds())
}

// RedisCluster starts a cluster of three servers, each with a third of the slots.
func RedisCluster() ([]*Server, error) {
	const n = 3
	nodes, err := startAll(n, func(int) serverSpec { return redis("--cluster-enabled", "yes", "--cluster-node-timeout", "2000") })
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err = JoinRedisCluster(nodes, n, func(i int, command ...any) error {
		_, err := nodes[i].redisCommand(ctx, strings.TrimSpace(fmt.Sprintln(command...)))
		return err
	})
	for i := 0; i < n && err == nil; i++ {
		err = nodes[i].awaitCluster(ctx, n)
	}
	if err != nil {
		return nil, errors.Join(err, stopAll(nodes))
	}
	return nodes, nil
}

// JoinRedisCluster divides the slots among the first nodes, the masters, and introduces all nodes to
// each other. do sends a command to a node.
func JoinRedisCluster(nodes []*Server, masters int, do func(node int, command ...any) error) (err error) {
	const slots = 16384
	for i := range nodes {
		if i < masters {
			err = errors.Join(err, do(i, "CLUSTER", "SET-CONFIG-EPOCH", i+1),
				do(i, "CLUSTER", "ADDSLOTSRANGE", i*slots/masters, (i+1)*slots/masters-1))
		}
		for _, earlier := range nodes[:i] {
			err = errors.Join(err, do(i, "CLUSTER", "MEET", "127.0.0.1", earlier.port))
		}
	}
	return err
}

// awaitCluster waits until the server reports a complete cluster of n nodes.
func (s *Server) awaitCluster(ctx context.Context, n int) error {
	for ; ; time.Sleep(20 * time.Millisecond) {
		state, err := s.redisCommand(ctx, "CLUSTER INFO")
		if err != nil {
			return fmt.Errorf("the cluster is not complete: %w", err)
		}
		if strings.Contains(state, "cluster_state:ok") && strings.Contains(state, fmt.Sprint("cluster_known_nodes:", n)) {
			return nil
		}
	}
}
