//go:build unix

package servers

import "syscall"

// Pause suspends the server's process until Resume. Its connections stay open.
func (s *Server) Pause() error { return s.cmd.Process.Signal(syscall.SIGSTOP) }

// Resume continues the server's process.
func (s *Server) Resume() error { return s.cmd.Process.Signal(syscall.SIGCONT) }
