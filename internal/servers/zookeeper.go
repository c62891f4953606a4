package servers

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// zookeeperJar is the server in Debian's package libzookeeper-java. Its manifest names most of its dependencies.
const zookeeperJar = "/usr/share/java/zookeeper.jar"

// zookeeperDependencies are missing in that manifest: one writes the log, the others are for TLS.
const zookeeperDependencies = "/usr/share/java/slf4j-simple.jar:/usr/share/java/netty-codec.jar:/usr/share/java/netty-resolver.jar"

// ZooKeeper starts a standalone ZooKeeper server with a tick of 250 ms. settings, as "name=value", are appended to its
// configuration.
func ZooKeeper(settings ...string) (*Server, error) {
	return start(zookeeper(func(*Server) []string { return settings }))
}

// zookeeper returns the spec. It calls settings once the server has a port.
func zookeeper(settings func(s *Server) []string) serverSpec {
	return serverSpec{
		program:    "java",
		pkg:        "libzookeeper-java default-jre-headless",
		stopSignal: os.Kill,
		prepare: func(context.Context, *Server) error {
			if _, err := os.Stat(zookeeperJar); err != nil {
				return fmt.Errorf("%w; on Debian: apt-get install libzookeeper-java", ErrMissing)
			}
			return nil
		},
		config: func(s *Server) (name, text string) {
			return "zoo.cfg", strings.Join(append([]string{
				"tickTime=250", "dataDir=" + filepath.Join(s.dir, "data"), "clientPortAddress=127.0.0.1",
				fmt.Sprintf("clientPort=%d", s.port), "admin.enableServer=false", "maxClientCnxns=0",
				"4lw.commands.whitelist=*", "reconfigEnabled=false",
			}, settings(s)...), "\n") + "\n"
		},
		args: func(s *Server) []string {
			return []string{
				"-Xmx96m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.awt.headless=true",
				"-Dzookeeper.forceSync=no", // do not wait for the disk
				"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
				"-cp", zookeeperJar + ":" + zookeeperDependencies, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg",
			}
		},
		url:  func(s *Server) string { return fmt.Sprintf("zookeeper://%s/simba", s.Addr) },
		ping: func(ctx context.Context, s *Server) error { return pingZooKeeper(ctx, s) },
	}
}

// pingZooKeeper returns nil if the server accepts clients.
func pingZooKeeper(ctx context.Context, s *Server) error {
	_, err := s.FourLetters(ctx, "srvr")
	return err
}

// FourLetters sends one of ZooKeeper's four-letter commands, such as "srvr", and returns the answer.
func (s *Server) FourLetters(ctx context.Context, command string) (string, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", s.Addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, command); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	if err == nil && (len(answer) == 0 || strings.Contains(string(answer), "not currently serving requests")) {
		err = fmt.Errorf("unexpected answer %q", answer)
	}
	return string(answer), err
}
