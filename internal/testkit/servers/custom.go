package servers

import (
	"context"
	"net"
	"os"
	"path/filepath"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// Custom describes a server whose whole configuration comes from the caller.
type Custom struct {
	// Program is the name or the path of the program.
	Program string
	// Package has the program. It may be empty.
	Package testprogram.Package
	// Port is a port on which the server listens once it has started.
	Port int
	// Files are the contents of files in the server's folder, which is its working directory.
	Files map[string]string
	// Args are the arguments of the program, and Env is added to its environment.
	Args, Env []string
}

// Start starts the server, and waits until it accepts connections.
func (c Custom) Start() (*Server, error) {
	return start(serverSpec{
		program: c.Program, conda: c.Package, port: c.Port, env: c.Env, stopSignal: os.Kill,
		prepare: func(_ context.Context, s *Server) error {
			for name, text := range c.Files {
				if err := os.WriteFile(s.Path(name), []byte(text), 0o600); err != nil {
					return err
				}
			}
			return os.Mkdir(s.Path("data"), 0o700)
		},
		args: func(*Server) []string { return c.Args },
		url:  func(*Server) string { return "" },
		ping: func(ctx context.Context, s *Server) error {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
			if err != nil {
				return err
			}
			return conn.Close()
		},
	})
}

// RunTool runs a program in the server's folder and as its user. Unless tool is an absolute path, it
// is installed next to the server's program.
func (s *Server) RunTool(ctx context.Context, tool string, args ...string) error {
	if !filepath.IsAbs(tool) {
		tool = s.Program(tool)
	}
	return s.run(ctx, nil, tool, args...)
}

// Storage returns the etcd server of an API server of Kubernetes.
func (s *Server) Storage() *Server { return s.spec.storage }
