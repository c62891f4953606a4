package servers

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// NATS starts a NATS server with JetStream. program is nats-server, which [Build] can build.
func NATS(program string) (*Server, error) {
	return start(serverSpec{
		program:    program,
		stopSignal: os.Kill,
		args: func(s *Server) []string {
			return []string{"--jetstream", "--store_dir", filepath.Join(s.dir, "data"), "--addr", "127.0.0.1", "--port", strconv.Itoa(s.port)}
		},
		url:  func(s *Server) string { return "nats://" + s.Addr },
		ping: pingNATS,
	})
}

// pingNATS returns nil if the server accepts clients. It greets each one with its properties.
func pingNATS(ctx context.Context, s *Server) error {
	conn, err := s.send(ctx, "")
	if err != nil {
		return err
	}
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err == nil && !strings.HasPrefix(line, "INFO ") {
		err = fmt.Errorf("unexpected answer %q", line)
	}
	return err
}
