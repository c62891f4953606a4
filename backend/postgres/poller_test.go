package postgres

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
)

// The next regular poll is an hour away, so only the polls of young leases can find the handovers.
// They do not read a name for which the session does not wait. In the second round, the name is in
// the set before the session waits.
func TestHandoverWithoutNotifications(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T) *store{
		"pooler": func(t *testing.T) *store {
			db := server.For(t)
			url, _ := newSchema(t, db)
			return openStore(t, strings.Replace(url, db.Addr, pooler.For(t).Addr, 1))
		},
		"crowded server": func(t *testing.T) *store { return limitedStore(t, 1) },
		"full queue": func(t *testing.T) *store {
			s, _, _ := newTestStore(t)
			s.listener.beforeConnect = func(context.Context, *pgx.ConnConfig) error {
				return &pgconn.PgError{Code: "54000", Routine: "PreCommit_Notify"} // a real queue has 8 GB
			}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t)
			s.listener.options.Logger, s.listener.pollInterval = slog.New(slog.DiscardHandler), time.Hour
			owner, waiter := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
			w := s.NewWaiter(waiter)
			for round := range 2 {
				free, other := fmt.Sprint("free", round), fmt.Sprint("other", round)
				token, otherToken := s.MustAcquire(owner, "name"), s.MustAcquire(owner, other)
				s.MustQueue(waiter, "name")
				w.Set.Update([]string{"name", other, free}, nil)
				w.Expect(free)
				s.MustRelease(owner, other, otherToken)
				s.MustRelease(owner, "name", token)
				w.Expect("name")
				s.MustRelease(waiter, "name", s.MustAcquire(waiter, "name"))
			}
		})
	}
}

// A role that may only read gets places and ages, and its polls open no further connection.
func TestPollLeases(t *testing.T) {
	t.Parallel()
	db := server.For(t)
	url, o := newSchema(t, db)
	s, admin := openStore(t, url), connect(t, db)
	admin.MustExec(o.expand(`CREATE ROLE {{schema}} LOGIN; GRANT USAGE ON SCHEMA {{schema}} TO {{schema}};
		GRANT SELECT ON ALL TABLES IN SCHEMA {{schema}} TO {{schema}}`))
	owner, first, second := s.OpenSession(time.Hour), s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	s.MustAcquireAll(owner, "old", "raised")
	s.MustQueue(first, "old")
	s.MustQueue(second, "old")
	s.MustQueue(second, "raised")
	admin.MustExec(o.expand(`UPDATE {{schema}}.lease SET token = token + CASE name WHEN 'old' THEN -3600e6 ELSE 3600e6 END`))
	reader := openStore(t, strings.Replace(url, "postgres@", o.Schema+"@", 1))
	for range 4 * maxLoans {
		leases, err := reader.pollLeases(s.Ctx, second, []string{"old", "raised", "unused"}, true)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, l := range leases {
			got = append(got, fmt.Sprint(l.Name, " ", l.Session == owner, l.Place, l.HeldFor.Round(time.Hour), l.Remaining.Round(time.Hour)))
		}
		if want := []string{"old true 2 1h0m0s 1h0m0s", "raised true 1 0s 1h0m0s", "unused false 0 0s 0s"}; !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	if !reader.isQuiet() {
		t.Error("the polls have opened a connection")
	}
}

// pollModel is a server whose leases a different session holds, and a poller that waits for all of
// them. It needs virtual time.
type pollModel struct {
	waits  waits
	set    *backend.NameSet
	raised bool // the tokens are above the clock, so the server knows no age
	place  int

	mu      sync.Mutex
	granted map[string]time.Time
	polls   int
	reads   map[string]int
}

// withPollModel runs a test with ordinary tokens, and with raised ones.
func withPollModel(t *testing.T, test func(*testing.T, *pollModel)) {
	for _, raised := range []bool{false, true} {
		t.Run(fmt.Sprint("raised=", raised), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := &pollModel{set: backend.NewNameSet(), raised: raised, place: 1}
				m.granted, m.reads = make(map[string]time.Time), make(map[string]int)
				m.set.SetSession("own")
				go newPoller(m.poll, &m.waits, m.set, pollwatch.DefaultInterval).watch(t.Context(), func(...string) {})
				synctest.Wait()
				test(t, m)
			})
		})
	}
}

// token returns a number that is far from the client's clock.
func (m *pollModel) token(name string) uint64 { return uint64(m.granted[name].UnixMicro()) / 2 }

func (m *pollModel) poll(_ context.Context, _ string, names []string, withPlaces bool) (leases []pollwatch.Lease, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.polls++
	for _, name := range names {
		m.reads[name]++
		l := pollwatch.Lease{Name: name, Token: m.token(name), Session: "other", Remaining: time.Hour}
		if !m.raised {
			l.HeldFor = time.Since(m.granted[name])
		}
		if withPlaces {
			l.Place = m.place
		}
		leases = append(leases, l)
	}
	return leases, nil
}

// grant gives the leases to a new owner, at a time that is age ago.
func (m *pollModel) grant(age time.Duration, names ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range names {
		m.granted[name] = time.Now().Add(-age)
	}
}

// queue makes an attempt that queues, and then watches the names.
func (m *pollModel) queue(names ...string) {
	var outcomes []backend.Outcome
	m.mu.Lock()
	for _, name := range names {
		outcomes = append(outcomes, backend.Outcome{Name: name, Queued: true, Holder: backend.Holder{Token: m.token(name)}})
	}
	m.mu.Unlock()
	m.waits.attempted("own", names, backend.EachOrQueue, outcomes)
	synctest.Wait()
	m.set.Update(names, nil)
}

// count lets time pass, in which the busy names change hands every 10 ms. It returns the number of
// polls since the last call, and how often they have read each name.
func (m *pollModel) count(d time.Duration, busy ...string) (polls int, reads map[string]int) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		m.grant(0, busy...)
	}
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	polls, reads = m.polls, m.reads
	m.polls, m.reads = 0, make(map[string]int)
	return polls, reads
}

func entries(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("entry", i))
	}
	return names
}

// A standby polls twice a second, even if it repeats its attempt. A new owner costs a few more polls.
func TestStandbyPollsRarely(t *testing.T) {
	withPollModel(t, func(t *testing.T, m *pollModel) {
		m.grant(time.Hour, "election")
		m.queue("election")
		if polls, _ := m.count(3 * time.Second); !m.raised && polls != 7 || polls > 35 {
			t.Errorf("%d polls in the first 3 s", polls)
		}
		total := 0
		for range 100 {
			m.queue("election")
			polls, _ := m.count(100 * time.Millisecond)
			total += polls
		}
		if total != 20 {
			t.Errorf("%d polls in 10 s, want 20", total)
		}
		m.grant(0, "election")
		if polls, _ := m.count(time.Minute); polls > 150 {
			t.Errorf("%d polls in the minute after a handover, want at most 150", polls)
		}
	})
}

// A large set starts, and its standby reads each entry twice a second. The same client waits for a
// busy lock, which it polls often all the time.
func TestLargeSetIsPolledRarely(t *testing.T) {
	withPollModel(t, func(t *testing.T, m *pollModel) {
		names := entries(10_000)
		m.grant(0, "lock")
		m.queue("lock")
		m.count(100*time.Millisecond, "lock")
		m.grant(0, names...)
		for _, phase := range []string{"young", "old"} {
			m.queue(names...)
			_, reads := m.count(2*time.Second, "lock")
			for _, name := range names {
				if reads[name] > 5 {
					t.Fatalf("%s: %s was read %d times in 2 s, want at most 5", phase, name, reads[name])
				}
			}
			if reads["lock"] < 200 {
				t.Errorf("%s: the lock was read %d times for 200 owners", phase, reads["lock"])
			}
		}
	})
}

// During a deployment, all entries of a set may change hands twice in a short time.
func TestQuickPollsReadFewNames(t *testing.T) {
	withPollModel(t, func(t *testing.T, m *pollModel) {
		names := entries(10 * maxYoung)
		m.grant(0, names...)
		m.queue(names...)
		m.count(100 * time.Millisecond)
		m.grant(0, names...)
		polls, reads := m.count(3 * time.Second)
		quick := -6 * len(names) // the regular polls
		for _, n := range reads {
			quick += n
		}
		if quick > (polls-6)*maxYoung || polls > 35 {
			t.Errorf("%d further polls have read %d names, want at most %d each", polls-6, quick, maxYoung)
		}
	})
}

// Otherwise, the load of a busy lock would grow in proportion to its waiters.
func TestLaterPlacesPollLessOften(t *testing.T) {
	withPollModel(t, func(t *testing.T, m *pollModel) {
		m.place = 50
		m.grant(0, "lock")
		m.queue("lock")
		if polls, _ := m.count(2*time.Second, "lock"); polls < 8 || polls > 25 {
			t.Errorf("%d polls for 200 owners, want 8 to 25", polls)
		}
	})
}
