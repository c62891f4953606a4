package servers

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// zookeeperLibraries are the dependencies of Debian's zookeeper.jar. Its manifest names most of them,
// but with paths that are wrong for a package in the cache.
const zookeeperLibraries = `commons-cli commons-io jackson-annotations jackson-core jackson-databind
	metrics-core netty-buffer netty-codec netty-common netty-handler netty-resolver netty-transport
	netty-transport-native-epoll netty-transport-native-unix-common slf4j-api slf4j-simple snappy-java
	zookeeper-jute`

func zookeeperClassPath() (string, error) {
	jar, err := testprogram.Find("zookeeper.jar", "")
	if err != nil {
		return "", err
	}
	paths := []string{jar}
	for _, library := range strings.Fields(zookeeperLibraries) {
		paths = append(paths, testprogram.Sibling(jar, library+".jar"))
	}
	return strings.Join(paths, ":"), nil
}

// ZooKeeper starts a standalone ZooKeeper server with a tick of 250 ms. settings, as "name=value", are appended to its
// configuration.
func ZooKeeper(settings ...string) (*Server, error) {
	return start(zookeeper(settings))
}

func zookeeper(settings []string) serverSpec {
	classPath, err := zookeeperClassPath()
	return serverSpec{
		name:       "ZooKeeper",
		program:    "java",
		stopSignal: os.Kill,
		prepare:    func(context.Context, *Server) error { return err },
		config: func(s *Server) (name, text string) {
			return "zoo.cfg", strings.Join(append([]string{
				"tickTime=250", "dataDir=" + filepath.Join(s.dir, "data"), "clientPortAddress=127.0.0.1",
				fmt.Sprintf("clientPort=%d", s.port), "admin.enableServer=false", "maxClientCnxns=0",
				"4lw.commands.whitelist=*", "reconfigEnabled=false",
			}, settings...), "\n") + "\n"
		},
		args: func(s *Server) []string {
			return []string{
				"-Xmx96m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.awt.headless=true",
				"-XX:-UsePerfData",         // a killed server would leave that file in /tmp
				"-Dzookeeper.forceSync=no", // do not wait for the disk
				"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
				"-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg",
			}
		},
		url:  func(s *Server) string { return fmt.Sprintf("zookeeper://%s/simba", s.Addr) },
		ping: pingZooKeeper,
	}
}

// pingZooKeeper returns nil if the server accepts clients.
func pingZooKeeper(ctx context.Context, s *Server) error {
	_, err := s.FourLetters(ctx, "srvr")
	return err
}

// FourLetters sends one of ZooKeeper's four-letter commands, such as "srvr", and returns the answer.
func (s *Server) FourLetters(ctx context.Context, command string) (string, error) {
	conn, err := s.send(ctx, command)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	answer, err := io.ReadAll(conn)
	if err == nil && (len(answer) == 0 || strings.Contains(string(answer), "not currently serving requests")) {
		err = fmt.Errorf("unexpected answer %q", answer)
	}
	return string(answer), err
}
