package sqlite

import (
	"context"
	"fmt"
	"os"

	"github.com/simba-go/simba/backend"
)

var _ backend.Diagnoser = (*Store)(nil)

// maxWAL is the size from which on the file -wal needs attention. SQLite begins it anew after 4 MB, unless a reader keeps it from that.
const maxWAL = 64 << 20

// Diagnose implements [backend.Diagnoser].
func (s *Store) Diagnose(context.Context) ([]backend.Finding, error) {
	findings := []backend.Finding{{Check: "file", Status: backend.OK, Text: s.path + ", on a disk of this machine"}}
	info, err := os.Stat(s.path + "-wal")
	if err != nil && s.readOnly { // no process has the file open
		return findings, nil
	}
	if err != nil {
		return nil, s.wrapErr(err)
	}
	wal := backend.Finding{Check: "journal", Status: backend.OK, Text: fmt.Sprintf("-wal has %.1f MB", float64(info.Size())/1e6)}
	if info.Size() > maxWAL {
		wal.Status = backend.Warning
		wal.Text += ", because a process reads the file and does not finish"
		wal.Advice = "look for a stopped process, or an open transaction in an SQLite shell"
	}
	return append(findings, wal), nil
}
