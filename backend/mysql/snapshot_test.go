package mysql

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

// With innodb_snapshot_isolation, MariaDB refuses a statement that has waited for a changed row.
// The store turns that off for its own connections, whatever the caller's configuration says.
func TestSnapshotIsolationIsOnlyOffForTheStore(t *testing.T) {
	url := newDatabase(t, server.For(t))
	const query = "SELECT @@innodb_snapshot_isolation"
	if err := connect(t, url).TryExec(query); err != nil {
		t.Skip("the server has no snapshot isolation: ", err)
	}
	config, err := ParseURL(url + "?innodb_snapshot_isolation=ON")
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(drivertest.Context(t), config)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	drivertest.NewClient(t, s).OpenSession(time.Hour)
	var inMain, inRenewals bool
	if err := s.mainPool.QueryRow(query).Scan(&inMain); err != nil || inMain {
		t.Errorf("the main pool: got %v and the error %v", inMain, err)
	}
	if err := s.renewPool.QueryRow(query).Scan(&inRenewals); err != nil || inRenewals {
		t.Errorf("the pool for renewals: got %v and the error %v", inRenewals, err)
	}
	if config.Params["innodb_snapshot_isolation"] != "ON" || connect(t, url).QueryNumber(query) != 1 {
		t.Errorf("the store has changed the server, or the caller's parameters %v", config.Params)
	}
}
