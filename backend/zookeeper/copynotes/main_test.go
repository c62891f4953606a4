package main

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/backend/zookeeper"
	"github.com/simba-go/simba/internal/testkit/servers"
)

var count = flag.Int("notes", 100, "the number of permanent notes that TestCopy copies")

func TestCopy(t *testing.T) {
	server, err := servers.ZooKeeper("maxSessionTimeout=600000")
	servers.Check(t, err)
	defer server.Stop()
	ctx, from, to := drivertest.Context(t), "zookeeper://"+server.Addr+"/from", "zookeeper://"+server.Addr+"/to"
	open := func(url string) *zookeeper.Store {
		s, err := zookeeper.Open(ctx, url)
		if err == nil {
			t.Cleanup(func() { s.Close() })
			err = s.MigrateNew(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	expectError := func(text string) {
		t.Helper()
		if _, err := run(from, to); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want an error with %q", err, text)
		}
	}
	source := open(from)
	expectError("has no notes")
	entries := []backend.NoteEntry{{Name: "timed", Note: backend.Note{Version: 3, Text: "kept"}, Remaining: time.Hour}}
	for i := range *count {
		entries = append(entries, backend.NoteEntry{Name: fmt.Sprintf("tenant-%d:simba.once.%d", i/256, i%256), Note: backend.Note{Version: 7, Text: fmt.Sprint(i)}})
	}
	for part := range slices.Chunk(entries, backend.MaxBatch) {
		write(t, source, part)
	}
	expectError("simba migrate")
	target := open(to)
	owner := drivertest.NewClient(t, target).OwnNote("timed")
	expectError("stop all clients")
	owner.ReleaseAndSweep()
	if copied, err := run(from, to); copied != len(entries) || err != nil {
		t.Fatalf("copied %d notes, %v; want %d", copied, err, len(entries))
	}
	for part := range slices.Chunk(entries, backend.MaxBatch) {
		var names []string
		for _, e := range part {
			names = append(names, e.Name)
		}
		got, err := target.ReadNotes(ctx, names)
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range part {
			if got[i].Note != want.Note || got[i].Remaining > want.Remaining || got[i].Remaining < want.Remaining/2 {
				t.Fatalf("got %+v, want %+v", got[i], want)
			}
		}
	}
}

// write writes notes in a session that it closes again.
func write(t *testing.T, to *zookeeper.Store, entries []backend.NoteEntry) {
	ctx := drivertest.Context(t)
	grant, err := to.Open(ctx, time.Minute, "test")
	if err != nil {
		t.Fatal(err)
	}
	defer to.CloseSession(ctx, grant.Session)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name)
	}
	outcomes, err := to.Acquire(ctx, grant.Session, names, backend.Each)
	if err != nil {
		t.Fatal(err)
	}
	var writes []backend.NoteWrite
	for i, o := range outcomes {
		lease := backend.Lease{Name: o.Name, Token: o.Token}
		writes = append(writes, backend.NoteWrite{Lease: lease, Note: entries[i].Note, Lifetime: entries[i].Remaining})
	}
	if _, err := to.WriteNotes(ctx, grant.Session, writes); err != nil {
		t.Fatal(err)
	}
}
