package main

import (
	"database/sql"
	"path/filepath"
	"testing"
)

func TestNullBlocksNoOtherRow(t *testing.T) {
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "customers.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = db.Exec(schema + "; INSERT INTO report VALUES ('hooli', NULL, NULL), (NULL, '@daily', 'UTC')")
	if err != nil {
		t.Fatal(err)
	}
	if entries, err := readEntries(t.Context(), db, printReport); len(entries) != 3 || err != nil {
		t.Errorf("got %d entries and %v, want those of the 3 named customers", len(entries), err)
	}
}
