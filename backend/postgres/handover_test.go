package postgres

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

// handOverStart has the sessions me, next and last. The first owns the lease a, and the others wait.
const handOverStart = `DELETE FROM {{schema}}.lease; DELETE FROM {{schema}}.session;
	INSERT INTO {{schema}}.session (id, label, lease, expires_at)
	SELECT unnest('{me,next,last}'::text[]), '', 3600e6, now() + interval '1h';
	UPDATE {{schema}}.session SET names = '{a}' WHERE id = 'me';
	INSERT INTO {{schema}}.lease (name, session, token, queue) VALUES ('a', 'me', 9e15, '{next,last}')`

// handOverRows describes the lease and the sessions that are alive. It rounds a token from the clock.
const handOverRows = `SELECT concat_ws(' ',
	(SELECT to_jsonb(l) || jsonb_build_object('token',
		CASE WHEN abs(token / 1e6 - date_part('epoch', now())) < 3600 THEN 'now' ELSE token::text END) FROM {{schema}}.lease l),
	(SELECT jsonb_agg(to_jsonb(s) - 'expires_at' ORDER BY id) FROM {{schema}}.session s WHERE expires_at > now()))`

type handOverCase struct {
	name   string
	token  uint64 // that the session releases, if it is not 9e15
	before string // changes handOverStart
	during string // is committed while the release waits for its locks
	// needsFunction says that the statement leaves this case to lease_release.
	needsFunction bool
}

func changeLease(set string) string { return "UPDATE {{schema}}.lease SET " + set }

func changeSession(id, set string) string {
	return "UPDATE {{schema}}.session SET " + set + " WHERE id = '" + id + "'"
}

func listOfNames(n int) string {
	return fmt.Sprintf("ARRAY(SELECT i::text FROM generate_series(1, %d) i)", n)
}

const (
	closeNext = "DELETE FROM {{schema}}.session WHERE id = 'next'"
	asLarge   = "names = NULL, held = 300, token_sum = 1000"
	asExpired = "expires_at = now() - interval '1s'"
)

var handOverCases = []handOverCase{
	{name: "two wait"},
	{name: "one waits", before: changeLease("queue = '{next}'")},
	{name: "none waits", before: changeLease("queue = NULL")},
	{name: "the token comes from the clock", token: 1, before: changeLease("token = 1")},
	{name: "the owner has expired", before: changeSession("me", asExpired)},
	{name: "the next lists the name", before: changeSession("next", "names = '{b,a}'")},
	{name: "the next has 31 names", before: changeSession("next", "names = "+listOfNames(31))},
	{name: "the next is large", before: changeSession("next", asLarge)},
	{name: "the next is large and not counted", before: changeSession("next", "names = NULL")},
	{name: "the next uses the journal", before: changeSession("next", "journaling = true")},

	{name: "a session joins meanwhile", before: changeLease("queue = NULL"), during: changeLease("queue = '{last}'")},
	{name: "the next leaves meanwhile", during: changeLease("queue = '{last}'")},
	{name: "the next closes meanwhile", during: closeNext},
	{name: "the next expires meanwhile", during: changeSession("next", asExpired)},
	{name: "the next becomes large meanwhile", during: changeSession("next", asLarge)},
	{name: "the next fills its list meanwhile", during: changeSession("next", "names = "+listOfNames(256))},
	{name: "an operator takes the lease meanwhile", during: changeLease("session = 'last', token = token + 1"), needsFunction: true},

	{name: "an old token", token: 1, needsFunction: true},
	{name: "released before", before: changeLease("free = true, queue = NULL"), needsFunction: true},
	{name: "a different owner", before: changeLease("session = 'last'"), needsFunction: true},
	{name: "the owner has closed", before: "DELETE FROM {{schema}}.session WHERE id = 'me'", needsFunction: true},
	{name: "the owner is the next", before: changeLease("queue = '{me,last}'"), needsFunction: true},
	{name: "the owner is the last", before: changeLease("queue = '{next,me}'"), needsFunction: true},
	{name: "the owner is large", before: changeSession("me", asLarge), needsFunction: true},
	{name: "the next has closed", before: closeNext, needsFunction: true},
	{name: "the next has expired", before: changeSession("next", asExpired), needsFunction: true},
	{name: "the greatest token", token: backend.MaxToken, before: changeLease(fmt.Sprint("token = ", uint64(backend.MaxToken))), needsFunction: true},
}

// play releases the lease a. It describes the rows after that, and the notifications.
func (c handOverCase) play(s *store, admin *testConn, withStatement bool) (string, error) {
	o := s.options
	admin.MustExec(o.expand(handOverStart + ";" + c.before))
	admin.MustExec("UNLISTEN *")
	for _, channel := range []string{o.channel(), o.observerChannel(), sessionChannel("next"), sessionChannel("last")} {
		admin.MustExec("LISTEN " + channel)
	}
	s.uncontended.remove("a")
	s.awaited.remove("a")
	if withStatement {
		s.awaited.add(anySession, "a")
	}
	lease := backend.Lease{Name: "a", Token: 9e15}
	if c.token > 0 {
		lease.Token = c.token
	}
	admin.MustExec(o.expand("BEGIN;" + c.during))
	done := make(chan error, 1)
	go func() { done <- s.Release(s.Ctx, "me", []backend.Lease{lease}) }()
	if c.during != "" {
		admin.waitForLock(o.Schema)
	}
	admin.MustExec("COMMIT")
	err := <-done

	var rows string
	if err := admin.QueryRow(s.Ctx, o.expand(handOverRows)).Scan(&rows); err != nil {
		s.TB.Fatal(err)
	}
	return fmt.Sprint(rows, s.sentNotifications(admin)), err
}

// sentNotifications returns what a listener has received from the store so far.
func (s *store) sentNotifications(listener *testConn) (received []string) {
	s.notifier.close()
	s.briefLocks.close()
	s.notifier, s.briefLocks = newNotifier(s.sendNotify), newNotifier(s.sendIfWanted)
	const last = "?last"
	listener.MustExec("SELECT pg_notify($1, $2)", s.options.channel(), last)
	for {
		n, err := listener.WaitForNotification(s.Ctx)
		if err != nil {
			s.TB.Fatal(err)
		}
		if n.Payload == last {
			slices.Sort(received)
			return received
		}
		received = append(received, n.Channel+": "+n.Payload)
	}
}

func TestHandOverAgreesWithTheFunction(t *testing.T) {
	db := server.For(t)
	url, o := newSchema(t, db)
	admin := connect(t, db)
	grantAsInTheManual(t, admin, o)
	for way, url := range map[string]string{
		"directly":                      url,
		"through PgBouncer":             pooler.For(t).URL + "&simba_schema=" + o.Schema,
		"with the grants of the manual": strings.Replace(url, "postgres@", o.Schema+"@", 1),
	} {
		s := openStore(t, url)
		if s.prepares == (way == "through PgBouncer") {
			t.Errorf("%s: prepares is %v", way, s.prepares)
		}
		s.prepares = true // the store may not detect a pooler
		for _, c := range handOverCases {
			want, wantErr := c.play(s, admin, false)
			got, err := c.play(s, admin, true)
			if got != want || fmt.Sprint(err) != fmt.Sprint(wantErr) || (err != nil) != (c.token == backend.MaxToken) {
				t.Errorf("%s, %s:\nthe statement: %s, %v\nthe function:  %s, %v", way, c.name, got, err, want, wantErr)
			}
		}
	}

	admin.MustExec(o.expand(`CREATE OR REPLACE FUNCTION {{schema}}.lease_release(p_session text, p_names text[], p_tokens bigint[],
		OUT names text[], OUT owners text[]) LANGUAGE plpgsql AS $$ BEGIN RAISE 'the function was called'; END $$`))
	s := openStore(t, url)
	for _, c := range handOverCases {
		if _, err := c.play(s, admin, true); contains(err, "the function was called") != c.needsFunction {
			t.Errorf("%s, with a function that fails: got the error %v", c.name, err)
		}
	}
}

// A session that only receives leases from queues does not become large.
func TestHandOversKeepTheListOfNamesShort(t *testing.T) {
	s, conn, _ := newTestStore(t)
	owner, next := s.OpenSession(time.Hour), s.OpenSession(time.Hour)
	for i := range 300 {
		name := fmt.Sprint(i)
		token := s.MustAcquire(owner, name)
		s.MustQueue(next, name)
		s.MustRelease(owner, name, token)
		s.MustRelease(next, name, s.Holder(name).Token)
	}
	if n := conn.QueryNumber(s.options.expand("SELECT count(*) FROM {{schema}}.session WHERE names IS NULL")); n > 0 {
		t.Errorf("%d sessions count as large, although they have no leases", n)
	}
}
