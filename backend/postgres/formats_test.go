package postgres

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/internal/sqlstore"
	"github.com/simba-go/simba/internal/testkit/servers"
)

func TestOutputFormatsDoNotMatter(t *testing.T) {
	for name, tt := range map[string]struct {
		target     *servers.Shared
		parameters string
		callerPool bool
	}{
		"direct":                {target: unusualServer},
		"simple protocol":       {target: unusualServer, parameters: "&default_query_exec_mode=simple_protocol"},
		"caller's pool":         {target: unusualServer, parameters: "&default_query_exec_mode=exec", callerPool: true},
		"pooler":                {target: unusualPooler},
		"pooler, caller's pool": {target: unusualPooler, callerPool: true},
	} {
		t.Run(name, func(t *testing.T) {
			_, o := newSchema(t, unusualServer.For(t))
			url := tt.target.For(t).URL + "&simba_schema=" + o.Schema + tt.parameters
			open := openStore
			if tt.callerPool {
				open = openWithGermanDates
			}
			s := open(t, url)
			wantIntactNotes(t, s)
			wantTimeOfRestore(t, s)
			m, err := MigrateURL(drivertest.Context(t), url, backend.MigrateOptions{DryRun: true})
			if err != nil || len(m.Steps) > 0 {
				t.Errorf("a second migration has the steps %q and the error %v", m.Steps, err)
			}
			wantUnchangedFormats(t, s)
		})
	}
}

// openWithGermanDates returns a store for a caller's pool whose hook changes a format.
func openWithGermanDates(tb testing.TB, url string) *store {
	config, o, err := ParseURL(url)
	if err != nil {
		tb.Fatal(err)
	}
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "SET DateStyle = German")
		return err
	}
	s, err := New(drivertest.Context(tb), newCallerPool(tb, config), o)
	if err != nil {
		tb.Fatal(err)
	}
	return closeAfter(tb, s)
}

func wantIntactNotes(t *testing.T, s *store) {
	ctx, session := drivertest.Context(t), s.OpenSession(time.Hour)
	lease := backend.Lease{Name: "name", Token: s.MustAcquire(session, "name")}
	for i, text := range []string{`\x41`, "\x00\n\x7f\"'é世\\101\\", "", "41"} {
		note := backend.Note{Version: uint64(i + 1), Text: text}
		if kept, _, err := s.Store.PutNote(ctx, session, lease, note); err != nil || kept != note {
			t.Errorf("PutNote of %q: got %+v, %v", text, kept, err)
		}
		if read, err := s.Store.ReadNotes(ctx, []string{"name"}); err != nil || read[0].Note.Text != text {
			t.Errorf("ReadNotes of %q: got %+v, %v", text, read, err)
		}
	}
}

func wantTimeOfRestore(t *testing.T, s *store) {
	connect(t, unusualServer.For(t)).MustExec(s.options.expand(`UPDATE {{schema}}.forgotten
		SET origin = origin || jsonb_build_object('loss', 'restore', 'lost_at', timestamptz '2020-02-03 04:05:06.7Z')`))
	s.OpenSession(time.Hour)
	findings, err := s.diagnoseData(drivertest.Context(t), nil)
	if err != nil || len(findings) != 1 || !strings.Contains(findings[0].Text, "2020-02-03T04:05:06Z") {
		t.Errorf("got %+v, %v; want the time of the restore", findings, err)
	}
}

// wantUnchangedFormats checks a connection of the store, which a pooler lends to other clients.
func wantUnchangedFormats(t *testing.T, s *store) {
	var dates, bytes string
	scan := func(row sqlstore.Row) error { return row.Scan(&dates, &bytes) }
	_, err := s.query(drivertest.Context(t), s.mainPool, scan, "SELECT current_setting('DateStyle'), current_setting('bytea_output')")
	if err != nil || strings.Contains(dates, "ISO") || bytes != "escape" {
		t.Errorf("the connection has the formats %q and %q, and the error %v", dates, bytes, err)
	}
}
