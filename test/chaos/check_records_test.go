package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/simba-go/simba/actor"
)

func TestCheckRecords(t *testing.T) {
	read := func(value int64, begun, ended actor.Instant) call {
		return call{kind: readCall, record: "x", value: value, begun: begun, ended: ended}
	}
	write := func(value int64, begun, ended actor.Instant) call {
		return call{kind: writeCall, record: "x", value: value, begun: begun, ended: ended}
	}
	by := func(token uint64, c call) call { c.token = token; return c }
	event := func(kind callKind, begun, ended actor.Instant) call {
		return call{kind: kind, begun: begun, ended: ended}
	}
	backedUp := []call{write(1, 1, 2), event(backupEvent, 3, 4), write(2, 5, 6), event(restoreEvent, 7, 8)}
	manyUnknown := []call{write(1, 1, 2), read(0, 100, 101)}
	for i := range 50 {
		manyUnknown = append(manyUnknown, write(int64(i+2), actor.Instant(i+3), 0))
	}
	for _, test := range []struct {
		name  string
		legal bool
		lost  int
		calls []call
	}{
		{"in turn", true, 0, []call{read(0, 1, 2), write(1, 3, 4), read(1, 5, 6), write(2, 7, 8), read(2, 9, 10)}},
		{"a read during a write", true, 0, []call{write(1, 1, 9), read(0, 2, 3), read(1, 4, 5)}},
		{"a confirmed key runs again", false, 1, []call{read(0, 1, 2), write(1, 3, 4), read(0, 5, 6), write(1, 7, 8)}},
		{"a checkpoint goes back", false, 2, []call{write(1, 1, 2), write(2, 3, 4), write(3, 5, 6), read(1, 7, 8)}},
		{"a key is skipped before it has run", false, 0, []call{read(1, 1, 2), write(1, 3, 4)}},
		{"records are separate", true, 0, []call{write(1, 1, 2), {kind: readCall, record: "y", begun: 3, ended: 4}}},

		{"an unknown write has no effect", true, 0, []call{write(1, 1, 0), read(0, 2, 3)}},
		{"an unknown write takes effect late", true, 0, []call{write(1, 1, 0), read(0, 2, 3), read(1, 4, 5)}},
		{"an unknown write is seen and then gone", false, 0, []call{write(1, 1, 0), read(1, 2, 3), read(0, 4, 5)}},
		{"a former holder writes late", false, 0, []call{by(1, write(1, 1, 0)), by(2, read(0, 2, 3)), by(3, read(1, 4, 5))}},
		{"many unknown writes hide nothing", false, 1, manyUnknown},

		{"an announced loss", true, 1, []call{write(1, 1, 2), event(lossEvent, 3, 4), read(0, 5, 6)}},
		{"a loss during the event", true, 1, []call{event(lossEvent, 1, 9), write(1, 2, 3), read(1, 4, 5), read(0, 6, 7)}},
		{"a loss before the event", false, 1, []call{write(1, 1, 2), read(0, 3, 4), event(lossEvent, 5, 6)}},
		{"a write after the event is lost", false, 1, []call{event(lossEvent, 1, 2), write(1, 3, 4), read(0, 5, 6)}},
		{"a survivor is lost later", false, 1, []call{write(1, 1, 2), event(lossEvent, 3, 4), read(1, 5, 6), read(0, 7, 8)}},
		{"a loss invents a value", false, 0, []call{event(lossEvent, 1, 2), read(7, 3, 4)}},
		{"a restore loses later writes", true, 1, slices.Concat(backedUp, []call{read(1, 9, 10)})},
		{"a restore loses what the backup had", false, 2, slices.Concat(backedUp, []call{read(0, 9, 10)})},
	} {
		t.Run(test.name, func(t *testing.T) {
			got, err := checkRecords(test.calls)
			if (err == nil) != test.legal || got.lost != test.lost {
				t.Errorf("got %v and the error %v; want %d lost, legal: %t", got, err, test.lost, test.legal)
			}
		})
	}
}

// A write is unknown until it is confirmed, and a line that is incomplete does not count.
func TestCallLog(t *testing.T) {
	log, err := openCallLog(t.TempDir())
	must(t, err)
	defer log.file.Close()
	confirm := log.beginWrite("x", 1, 5)
	log.beginWrite("y", 2, 6)
	size, err := log.size()
	must(t, err)
	confirm()
	must(t, log.during(lossEvent, func() error { return nil }))
	fmt.Fprint(log.file, `read "x" 1`)
	for size, want := range map[int64][]string{
		0:        {"write x 1 5 true", "write y 2 6 false", "loss  0 0 false"},
		size:     {"write x 1 5 true", "loss  0 0 false"},
		size + 1: {"loss  0 0 false"},
	} {
		calls, err := log.read(size)
		must(t, err)
		var got []string
		for _, c := range calls {
			got = append(got, fmt.Sprintf("%s %s %d %d %t", c.kind, c.record, c.value, c.token, c.confirmed()))
		}
		if !slices.Equal(got, want) {
			t.Errorf("from byte %d: got %q, want %q", size, got, want)
		}
	}
}
