package backendtest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

func acquireAnswersForEachName(s *suite) {
	c, other := s.open(), s.open()
	if outcomes := c.acquire(backend.Each); len(outcomes) != 0 {
		s.Fatalf("Acquire without names returned the outcomes %+v", outcomes)
	}
	otherToken := other.win("b")
	got := c.acquire(backend.Each, "c", "b", "a")
	if !got[0].Won || got[1].Won || !got[2].Won {
		s.Fatalf("Acquire of a free, a held and a free name returned %+v, want the two free names", got)
	}
	other.expectOwner(got[1].Holder, "b", otherToken)
	c.expectOwner(s.holder("c"), "c", got[0].Token)
	c.expectOwner(s.holder("a"), "a", got[2].Token)
}

// R30: acquiring is idempotent for one session.
func acquireAgainKeepsTheToken(s *suite) {
	c := s.open()
	token := c.win("a")
	for _, mode := range []backend.Mode{backend.Each, backend.EachOrQueue, backend.AllOrNone} {
		for i, o := range c.acquire(mode, "a", fmt.Sprintf("b-%d", mode)) {
			if !o.Won || i == 0 && o.Token != token {
				s.Fatalf("R30: acquired again, a lease with token %d has the outcome %+v", token, o)
			}
		}
	}
	c.expectOwner(s.holder("a"), "a", token)
}

func allOrNone(s *suite) {
	c, other := s.open(), s.open()
	otherToken := other.win("held")
	mine := c.win("mine")
	for _, names := range [][]string{{"free-1", "held", "free-2"}, {"held", "mine", "free-1"}, {"free-1", "mine", "held"}} {
		for _, o := range c.acquire(backend.AllOrNone, names...) {
			switch o.Name {
			case "held":
				if o.Won {
					s.Fatalf("a name of another session was won: %+v", o)
				}
				other.expectOwner(o.Holder, "held", otherToken)
			case "mine":
				if !o.Won || o.Token != mine {
					s.Fatalf("R30: after Acquire of all or none took none, a lease from before has the outcome %+v, want token %d", o, mine)
				}
			default:
				if o.Won || o.Holder.Held {
					s.Fatalf("Acquire of all or none took a part: %+v", o)
				}
			}
		}
		s.expectVacant("free-1", "free-2")
		c.expectLeases(backend.Lease{Name: "mine", Token: mine})
	}
	other.free("held", otherToken)
	outcomes := c.acquire(backend.AllOrNone, "free-1", "mine", "held")
	if c.tokens(outcomes)[1] != mine {
		s.Fatalf("R30: the token changed from %d to %d", mine, outcomes[1].Token)
	}
	var want []backend.Lease
	for _, o := range outcomes {
		want = append(want, backend.Lease{Name: o.Name, Token: o.Token})
	}
	c.expectLeases(want...)
}

// R19: the tokens of a name increase from term to term, for one session and for several, whether a call acquires each name
// by itself or all of them.
func tokensRise(s *suite) {
	a, b := s.open(), s.open()
	last := uint64(0)
	for i := range 20 {
		c := a
		if i%3 == 0 {
			c = b
		}
		token := c.tokens(c.acquire([]backend.Mode{backend.Each, backend.AllOrNone}[i%2], "n", fmt.Sprintf("other-%d", i)))[0]
		if token <= last {
			s.Fatalf("R19: token %d came after token %d", token, last)
		}
		last = token
		c.free("n", token)
	}
}

// R23: a late release has no effect on a later term, also of the same session.
func releaseComparesTheToken(s *suite) {
	c := s.open()
	old := c.win("a")
	c.free("a", old)
	token := c.win("a")
	for _, wrong := range []uint64{old, 0, token - 1, token + 1} {
		c.free("a", wrong)
		c.expectOwner(s.holder("a"), "a", token)
	}
	c.free("a", token)
	s.expectVacant("a")
	c.free("a", token) // a second time is not an error
}

func releaseComparesTheSession(s *suite) {
	c, other := s.open(), s.open()
	token := c.win("a")
	other.free("a", token)
	c.expectOwner(s.holder("a"), "a", token)
	c.free("a", token)
	otherToken := other.win("a")
	c.free("a", token)
	c.free("a", otherToken)
	other.expectOwner(s.holder("a"), "a", otherToken)
}

func releaseTakesMany(s *suite) {
	c, other := s.open(), s.open()
	tokens := c.tokens(c.acquire(backend.Each, "a", "b", "c"))
	otherToken := other.win("otherToken")
	c.release() // no leases
	c.release(
		backend.Lease{Name: "a", Token: tokens[0]},
		backend.Lease{Name: "unused", Token: 1},
		backend.Lease{Name: "otherToken", Token: otherToken},
		backend.Lease{Name: "b", Token: tokens[1] + 1},
		backend.Lease{Name: "a", Token: tokens[0]},
		backend.Lease{Name: "c", Token: tokens[2]},
	)
	s.expectVacant("a", "c", "unused")
	c.expectLeases(backend.Lease{Name: "b", Token: tokens[1]})
	other.expectOwner(s.holder("otherToken"), "otherToken", otherToken)
}

// R17: a store uses each valid name unchanged, and treats any two names as different.
func namesAreExact(s *suite) {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._:-"
	longest := strings.Repeat("n", backend.MaxName-1)
	names := []string{
		alphabet, longest + "a", longest + "b", longest + "A", longest,
		"a", "A", "aB", "Ab", "a_b", "axb", "a.b", "a-b", "a:b", "...", ".a", "a.", "-", "--", "_", ":", "0", "00", "1e3", "NULL", "nil",
	}
	clients := []*client{s.open(), s.open()}
	token := make([]uint64, len(names))
	for i, name := range names {
		if err := backend.CheckName(name); err != nil {
			s.Fatal(err)
		}
		token[i] = clients[i%2].win(name)
	}
	for i, h := range s.inspect(names...) {
		clients[i%2].expectOwner(h, names[i], token[i])
	}
	if all := s.inspect(); len(all) != len(names) {
		s.Fatalf("there are %d leases for %d names", len(all), len(names))
	}
	for i, name := range names {
		clients[i%2].free(name, token[i])
		s.expectVacant(name)
		if left := s.inspect(); len(left) != len(names)-i-1 {
			s.Fatalf("releasing %q left %d of %d leases", name, len(left), len(names)-i)
		}
	}
}

func largestBatch(s *suite) {
	c, other := s.open(), s.open()
	names := make([]string, backend.MaxBatch)
	for i := range names {
		names[i] = fmt.Sprintf("%0*d", backend.MaxName, i*7919%backend.MaxBatch) // in no order
	}
	taken := other.win(names[500])
	for _, o := range c.acquire(backend.AllOrNone, names...) {
		if o.Won {
			s.Fatalf("Acquire of all or none took %q, but one of the %d names was held", o.Name, len(names))
		}
	}
	other.free(names[500], taken)
	tokens := c.tokens(c.acquire(backend.AllOrNone, names...))
	leases := make([]backend.Lease, len(names))
	for i, name := range names {
		leases[i] = backend.Lease{Name: name, Token: tokens[i]}
	}
	extra := c.winAll(extraNames()...)
	c.expectAllListed(slices.Concat(leases, extra))
	for i, o := range other.acquire(backend.Each, names...) {
		if o.Won {
			s.Fatalf("%q was won, but another session owns it", o.Name)
		}
		c.expectOwner(o.Holder, names[i], tokens[i])
	}
	for i, h := range s.inspect(names...) {
		c.expectOwner(h, names[i], tokens[i])
	}
	c.release(leases...)
	s.expectVacant(names...)
	c.expectLeases(extra...)
	if cas.KVOf(c.driver) != nil {
		return // it needs a write for each name, and KVListsManyRecords has checked its lists
	}
	c.winAll(names...)
	c.close()
	if left := s.inspect(); len(left) > 0 {
		s.Fatalf("CloseSession %s: %d of %d leases are still held", pageRule, len(left), manyRows)
	}
}

func inspectReturnsTheHolder(s *suite) {
	a, b := s.openFor(longLease, "a-label"), s.openFor(longLease/2, "b-label")
	ta, tb := a.win("a"), b.win("b")
	s.expectVacant("c")
	a.expectOwner(s.holder("a"), "a", ta)
	b.expectOwner(s.holder("b"), "b", tb)
	a.expectOwner(b.lose("a"), "a", ta)
	a.free("a", ta)
	s.expectVacant("a")
	ta = b.win("a")
	b.expectOwner(s.holder("a"), "a", ta)
}

func inspectKeepsTheOrder(s *suite) {
	c := s.open()
	c.acquire(backend.Each, "b", "a", "B", "a.1", "a-1", "10", "9")
	c.free("gone", c.win("gone"))
	want := []string{"b", "vacant", "a", "b", "vacant"}
	for i, h := range s.inspect(want...) { // inspect compares the names
		if h.Held != (want[i] != "vacant") {
			s.Fatalf("Inspect(%q) returned %+v as number %d", want, h, i)
		}
	}
	var got []string
	for _, h := range s.inspect() {
		got = append(got, h.Name)
	}
	if want := "10 9 B a a-1 a.1 b"; strings.Join(got, " ") != want {
		s.Fatalf("Inspect without names returned %q, want %q, the held names in byte order", got, want)
	}
}
