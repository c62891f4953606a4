package sqlite

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

var _ backend.Diagnoser = (*Store)(nil)

// maxWAL is the size from which on the file -wal needs attention. SQLite begins it anew after 4 MB, unless a reader keeps it from that.
const maxWAL = 64 << 20

// Diagnose implements [backend.Diagnoser].
func (s *Store) Diagnose(ctx context.Context) ([]backend.Finding, error) {
	findings := []backend.Finding{
		s.fileFinding(),
		crashFinding,
		{Check: "failover", Status: backend.OK, Text: "a file has no replicas, so there is no failover that could lose leases or job records"},
	}
	if errors.Is(s.readOnly, ErrFull) {
		findings = append(findings, backend.Finding{Check: "space", Status: backend.Problem, Text: ErrFull.Error(), Advice: "free some space"})
	}
	if _, err := s.ListTallies(ctx, ""); errors.Is(err, backend.ErrNoCounts) {
		findings = append(findings, sqlstore.CountFindings(true, nil)...)
	}
	info, err := os.Stat(s.path + "-wal")
	if err != nil && s.readOnly != nil { // no process has the file open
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

// crashFinding says what a crash of the machine can do.
var crashFinding = backend.Finding{
	Check: "crash", Status: backend.OK,
	Text: "leases end with the machine's processes, and later tokens are greater; " +
		"job records survive, because Simba writes them with synchronous = FULL",
}
