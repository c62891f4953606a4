package group_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// drawView draws a group with up to 12 members, some of which have left or own too many partitions.
func drawView(t *rapid.T) group.View {
	members := rapid.IntRange(1, 12).Draw(t, "members")
	gone := rapid.IntRange(0, 3).Draw(t, "gone")
	v := group.View{Owners: make([]group.Owner, rapid.IntRange(1, 100).Draw(t, "partitions")), Full: make(map[string]bool)}
	for i := range members {
		v.Seats = append(v.Seats, fmt.Sprint("m", i))
	}
	for p := range v.Owners {
		if i := rapid.IntRange(-1, members+gone-1).Draw(t, "owner"); i >= 0 {
			v.Owners[p] = group.Owner{Session: fmt.Sprint("m", i), Token: uint64(rapid.IntRange(1, 1_000_000).Draw(t, "token"))}
		}
	}
	return v
}

func counts(target []string) map[string]int {
	n := make(map[string]int)
	for _, session := range target {
		n[session]++
	}
	return n
}

// Each partition has an owner, the numbers differ by at most one, and no partition moves that need not.
func TestAssignIsEvenAndMovesLittle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		target := group.Assign(v)
		got := counts(target)
		if got[""] > 0 {
			t.Fatalf("%d partitions have no owner", got[""])
		}
		low, high := len(v.Owners)/len(v.Seats), (len(v.Owners)+len(v.Seats)-1)/len(v.Seats)
		before := make(map[string]int)
		for _, o := range v.Owners {
			before[o.Session]++
		}
		moves, least, larger := 0, 0, 0
		for _, m := range v.Seats {
			if got[m] < low || got[m] > high {
				t.Fatalf("%s gets %d partitions, want %d to %d", m, got[m], low, high)
			}
			if before[m] > high {
				least += before[m] - high
			}
			if before[m] >= high && high > low {
				larger++
			}
		}
		// Only len%members of the members may keep the larger number.
		if high > low {
			least += max(0, larger-len(v.Owners)%len(v.Seats))
		}
		for p, o := range v.Owners {
			if slices.Contains(v.Seats, o.Session) && target[p] != o.Session {
				moves++
			}
		}
		if moves != least {
			t.Fatalf("%d partitions move away from members, want %d: %v", moves, least, before)
		}
	})
}

// If some of the partitions have already moved as intended, the others still have the same target.
func TestAssignIsStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		target := group.Assign(v)
		for p := range v.Owners {
			if v.Owners[p].Session != target[p] && rapid.Bool().Draw(t, "moved") {
				v.Owners[p] = group.Owner{Session: target[p], Token: uint64(2_000_000 + p)}
			}
		}
		if again := group.Assign(v); !slices.Equal(again, target) {
			t.Fatalf("the targets change from %v to %v", target, again)
		}
	})
}

// A member gives up the partitions that it won last.
func TestAssignTakesTheNewest(t *testing.T) {
	v := group.View{Seats: []string{"a", "b"}, Owners: []group.Owner{{"a", 7}, {"a", 3}, {"a", 9}, {"a", 5}}}
	if got := group.Assign(v); !slices.Equal(got, []string{"b", "a", "b", "a"}) {
		t.Errorf("got %v", got)
	}
}

// A member with two seats gets twice as much, and a full one leaves its share to the others.
func TestAssignSeatsAndFullMembers(t *testing.T) {
	v := group.View{Seats: []string{"a", "b", "a"}, Owners: make([]group.Owner, 9)}
	if got := counts(group.Assign(v)); got["a"] != 6 || got["b"] != 3 {
		t.Errorf("with two seats and one: %v", got)
	}
	v = group.View{Seats: []string{"a", "b", "c"}, Full: map[string]bool{"b": true}, Owners: make([]group.Owner, 9)}
	v.Owners[4] = group.Owner{Session: "b", Token: 1}
	if got := counts(group.Assign(v)); got["a"] != 4 || got["b"] != 1 || got["c"] != 4 {
		t.Errorf("with a full member: %v", got)
	}
	v.Full = map[string]bool{"a": true, "b": true, "c": true}
	if got := counts(group.Assign(v)); got["b"] != 1 || got[""] != 8 {
		t.Errorf("with full members only: %v", got)
	}
}

// Each letter is a session, and "-" is a free partition. The shares are those of a, b and c.
func TestAssignShares(t *testing.T) {
	for _, c := range []struct {
		seats, full, owners string
		want                [3]int
	}{
		{"abc", "", "----", [3]int{2, 1, 1}},
		{"abc", "", "b---", [3]int{2, 1, 1}},
		{"abc", "", "abb-", [3]int{1, 2, 1}},
		{"abc", "", "aabb", [3]int{2, 1, 1}},
		{"abc", "a", "aa--", [3]int{2, 1, 1}},
		{"abc", "a", "aaa", [3]int{1, 1, 1}},
		{"abc", "ab", "aaaab-----", [3]int{4, 1, 5}},
		{"abc", "ab", "aaaaaab--------", [3]int{6, 1, 8}},
		{"aaabbb", "a", "aa-", [3]int{2, 1, 0}},
		{"bbaa", "a", "abb", [3]int{1, 2, 0}},
		{"bbaa", "a", "bbbaaa", [3]int{3, 3, 0}},
		{"bbaacc", "a", "bba", [3]int{1, 1, 1}},
		{"bbbbaacc", "a", "abbb", [3]int{1, 2, 1}},
		{"bbbbaacc", "a", "aaabbbbbbbbb", [3]int{3, 6, 3}},
		{"abc", "a", "aabbbbbbb", [3]int{2, 4, 3}},
	} {
		v := group.View{Full: make(map[string]bool), Owners: make([]group.Owner, len(c.owners))}
		for _, s := range c.seats {
			v.Seats = append(v.Seats, string(s))
		}
		for _, s := range c.full {
			v.Full[string(s)] = true
		}
		for p, s := range c.owners {
			if s != '-' {
				v.Owners[p] = group.Owner{Session: string(s), Token: uint64(p + 1)}
			}
		}
		if n := counts(group.Assign(v)); [3]int{n["a"], n["b"], n["c"]} != c.want {
			t.Errorf("%+v: got %v", c, n)
		}
	}
}

// With equal shares, the order of the seats does not affect who gets a free partition, and members do not get blocks.
func TestAssignScattersFreePartitions(t *testing.T) {
	v := group.View{Seats: []string{"a", "b", "c", "d"}, Owners: make([]group.Owner, 400)}
	target := group.Assign(v)
	slices.Reverse(v.Seats)
	if !slices.Equal(group.Assign(v), target) {
		t.Error("the targets depend on the order of the seats")
	}
	if blocks := slices.Compact(target); len(blocks) == len(v.Seats) {
		t.Errorf("each member gets one block: %v", blocks)
	}
}

// Members of different releases must agree on each partition, so the results never change.
func TestAssignAgreesWithEarlierReleases(t *testing.T) {
	testtier.NoRace(t)
	const want = 0x4af807ea
	r, sum := rand.NewPCG(1, 2), crc32.NewIEEE()
	below := func(n int) int { return int(r.Uint64() % uint64(n)) }
	for range 5000 {
		members := 1 + below(6)
		session := func(more int) string { return []string{"a", "b", "c", "d", "e", "f", "g"}[below(members+more)] }
		v := group.View{Full: map[string]bool{}, Trial: map[string]bool{}, Limits: map[string]int{}, Claims: map[string]string{}}
		for range 1 + below(10) {
			s := session(0)
			v.Seats = append(v.Seats, s)
			v.Full[s], v.Trial[s], v.Limits[s] = below(3) == 0, below(3) == 0, below(2)*below(6)
			if below(5) == 0 {
				v.Claims[s] = session(1)
			}
		}
		v.Owners = make([]group.Owner, 1+below(20))
		for p := range v.Owners {
			if below(4) > 0 {
				v.Owners[p] = group.Owner{Session: session(1), Token: uint64(1 + p + 20*below(100))}
			}
		}
		fmt.Fprintf(sum, "%q", group.Assign(v))
	}
	if got := sum.Sum32(); got != want {
		t.Errorf("the checksum is %#x, want %#x", got, want)
	}
}
