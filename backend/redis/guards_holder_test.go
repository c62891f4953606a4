package redis

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// These tests cover the conditions of a holder's calls: renewals, and writes of notes.

const holderStart = `
	local server = redis.call('HGET', LEASES, '#granting')
	redis.call('DEL', unpack(redis.call('KEYS', PREFIX .. '*')))
	redis.call('HSET', LEASES, '#granting', server, '#before', 0, '#last', 1000)
	for name, id in pairs({a = 'me', b = 'me', c = 'other'}) do
		redis.call('ZADD', SESSIONS, to_text(now + 3600e6), id)
		redis.call('HSET', SESSION .. id, '#duration', '3600000000', '#label', '', '#limit', 0, name, 1000)
		redis.call('HSET', LEASES, name, '1000 ' .. id)
	end`

func newGuards(t *testing.T) drivertest.Guards {
	s := testStore(t)
	eval := func(lua string) any {
		return s.admin("EVAL", readSources("prelude", "grant")+lua, 2, s.key(""), s.key("leases"))
	}
	return drivertest.Guards{
		Driver: s.Store,
		Exec:   func(lua string) { eval(lua + " return 0") },
		Deadline: func(id string) int64 {
			return eval("return tonumber(redis.call('ZSCORE', SESSIONS, '" + id + "') or 0)").(int64)
		},

		Start:       holderStart,
		ChangeOwner: "redis.call('HSET', LEASES, 'a', '1000 other')",
		ChangeToken: "redis.call('HSET', LEASES, 'a', '1001 me')",
		Release:     "redis.call('HSET', LEASES, 'a', '1000 none +')", // see release_queued
		Remove:      "redis.call('HDEL', LEASES, 'a')",
		Await: `redis.call('ZADD', PREFIX .. 'queue:a', 1, 'other')
			redis.call('HSET', LEASES, 'a', redis.call('HGET', LEASES, 'a') .. ' +')`,
		Close: "redis.call('ZREM', SESSIONS, 'me')",
		SetDeadline: func(microseconds int64) string {
			return fmt.Sprintf("redis.call('ZADD', SESSIONS, '%d', 'me')", microseconds)
		},
	}
}

func TestGuardsOfARenewal(t *testing.T) {
	testtier.Core(t)
	newGuards(t).RunRenewals(t)
}

func TestGuardsOfAWrite(t *testing.T) {
	testtier.Core(t)
	newGuards(t).RunWrites(t)
}

// Each change alone makes the next renewal list the leases, with a new revision.
func TestGuardsOfTheRevision(t *testing.T) {
	testtier.Core(t)
	const large = backend.SmallSession + 1
	acquire := func(l *largeSession) { l.MustAcquire(l.id, "new") }
	for _, c := range []struct {
		name   string
		size   int
		change func(*largeSession)
	}{
		{"a small session wins", 1, acquire},
		{"the session becomes large", backend.SmallSession, acquire},
		{"the session becomes small", large, func(l *largeSession) {
			l.MustRelease(l.id, l.leases[0].Name, l.leases[0].Token)
		}},
		{"a different server made the last list", large, func(l *largeSession) {
			l.admin("HSET", l.key("session:"+l.id), "#server", "earlier")
		}},
		{"older data is restored", large, func(l *largeSession) {
			backup := l.dump()
			acquire(l)
			for key, value := range backup {
				l.admin("RESTORE", key, 0, value, "REPLACE")
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := testStore(t).openWithLeases(c.size)
			before := l.known
			c.change(l)
			if r := l.renew(); !r.Complete || r.Revision == before {
				t.Errorf("a list: %t; the revision was %d, and is %d", r.Complete, before, r.Revision)
			}
		})
	}
}

// Without the epoch, the server cannot tell whether an operator has changed leases.
func TestGuardsOfADeletedEpoch(t *testing.T) {
	testtier.Core(t)
	l := testStore(t).openWithLeases(backend.SmallSession + 1)
	l.admin("HDEL", l.key("leases"), "#epoch")
	for n := 1; !l.renew().Complete; n++ {
		if n == 8 {
			t.Fatal("R24: no list within eight renewals")
		}
	}
}

// The time without grants begins with the first renewal at a new server, not with the first attempt.
func TestGuardsOfARenewalAtANewServer(t *testing.T) {
	testtier.Core(t)
	s := testStore(t)
	session := s.OpenSession(time.Hour)
	s.admin("HSET", s.key("leases"), "#granting", "master_replid:earlier")
	s.MustRenew(session)
	if s.admin("HEXISTS", s.key("meta"), "withholding") != int64(1) {
		t.Error("the time without grants has not begun")
	}
}

// Behind Sentinel, a renewal asks for the master before its script, and a write asks afterwards.
// Both wait for the replicas.
func TestGuardsOfAFailover(t *testing.T) { synctest.Test(t, testGuardsOfAFailover) }

func testGuardsOfAFailover(t *testing.T) {
	var log transcript
	s := scripted(func(_ context.Context, args []any) any {
		if args[0] == "info" {
			return "connected_slaves:1"
		}
		log.add(args[0])
		return int64(1) // right for WAIT; the answer of a script is parsed after all commands
	}).open(t)
	s.replicas, s.router.verifies = 1, true
	s.router.locator = locatorFunc(func(context.Context) (string, error) {
		log.add("lookup")
		return s.addr, nil
	})
	s.Renew(t.Context(), "me", 0, true)
	expectText(t, "a renewal", log.take(), "lookup; evalsha; wait")
	s.WriteNotes(t.Context(), "me", []backend.NoteWrite{permanentNote})
	expectText(t, "a write", log.take(), "evalsha; wait; lookup")
}
