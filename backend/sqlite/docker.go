package sqlite

import (
	"context"

	"github.com/simba-go/simba/backend"
)

// dockerDesktop is the one shared file system that is not refused, because a single container works on it.
// The log and doctor warn of it. A shared folder that appears as FUSE or 9P is refused.
const dockerDesktop = "a shared folder of Docker Desktop"

// fileFinding says whether all processes that can reach the file have the same clock.
func (s *Store) fileFinding() backend.Finding {
	if !s.onDockerDesktop.Load() {
		return backend.Finding{Check: "file", Status: backend.OK, Text: s.path + ", on a disk of this machine"}
	}
	return backend.Finding{
		Check: "file", Status: backend.Warning,
		Text: s.path + " is in " + dockerDesktop + ": if the host uses it too, a lease can have two holders, " +
			"because host and container have different clocks",
		Advice: "keep the file in a Docker volume",
	}
}

// warnIfShared sends the warning of fileFinding to the client that opens a session.
func (s *Store) warnIfShared(ctx context.Context) {
	if f := s.fileFinding(); f.Status != backend.OK {
		backend.Warn(ctx, backend.StoreWarning{Cause: "configuration", Text: f.Text + "; " + f.Advice})
	}
}
