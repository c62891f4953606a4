package group

import (
	"slices"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// peer is what a member knows about a member of its group, which may be itself.
type peer struct {
	backend.Holder     // of its first seat, in the last look
	seat           int // the number of that seat
	// Until studyUntil, looks read the flags that the peer has acquired with its seats. Some stores
	// show them one by one.
	studyUntil actor.Instant
	v2         bool
	limit      int
	answer     answer // to the roll call
}

// peersOf returns the members that hold seats, and whether one of them is new to this member.
func (g *group) peersOf(now actor.Instant, seats []backend.Holder) (peers []peer, newcomer bool) {
	known := make(map[int]peer, len(g.peers))
	for _, p := range g.peers {
		known[p.seat] = p
	}
	seen := make(map[string]bool)
	for i, h := range seats {
		if !h.Held || seen[h.Session] {
			continue
		}
		seen[h.Session] = true
		p := known[i]
		if p.Session != h.Session || p.Token != h.Token {
			p, newcomer = peer{seat: i, studyUntil: now.Add(g.Params.Lease)}, true
		}
		p.Holder = h
		peers = append(peers, p)
	}
	return peers, newcomer
}

// has reports whether the current look has found a flag of p in the hands of p.
func (g *group) has(p peer, f flag) bool { return g.flagOf(p, f).Session == p.Session }

func (g *group) flagOf(p peer, f flag) backend.Holder {
	return g.look.holders[flagName(g.Name, p.seat, f)]
}

func (g *group) isFull(p peer) bool {
	return g.look.holders[fullName(g.Name, p.seat)].Session == p.Session
}

// flagsToRead returns the flags of peers that matter, given what the current look has read so far.
// In a group at rest, that is one for each member.
func (g *group) flagsToRead(now actor.Instant, peers []peer, newcomer bool) (names []string) {
	for _, p := range peers {
		read := func(f flag, matters bool) {
			if matters {
				names = append(names, flagName(g.Name, p.seat, f))
			}
		}
		names = append(names, fullName(g.Name, p.seat))
		read(flagV2, !p.v2)
		read(flagLimited, now < p.studyUntil)
		read(flagAlive, newcomer || p.answer.missing)
		read(flagTrial, g.isFull(p))
		read(flagSpare, g.Partitions < len(peers))
		if g.has(p, flagLimited) {
			for bit := range limitBits() {
				read(limitBit(bit), true)
			}
		}
	}
	return names
}

// ownFlags returns the flags that the member acquires together with its seats.
func (g *group) ownFlags(seat int) []string {
	names := []string{flagName(g.Name, seat, flagV2)}
	if g.Most == 0 || g.Most >= g.Partitions {
		return names
	}
	for bit := range limitBits() {
		if g.Most>>bit&1 == 1 {
			names = append(names, flagName(g.Name, seat, limitBit(bit)))
		}
	}
	return append(names, flagName(g.Name, seat, flagLimited))
}

// readFlags adds what the flags of the peers say to v.
func (g *group) readFlags(v *View) {
	v.Full, v.Trial = make(map[string]bool), make(map[string]bool)
	v.Limits, v.Claims = make(map[string]int), make(map[string]string)
	for i := range g.peers {
		p := &g.peers[i]
		p.v2 = p.v2 || g.has(*p, flagV2)
		if g.has(*p, flagLimited) {
			for bit := range limitBits() {
				if g.has(*p, limitBit(bit)) {
					p.limit |= 1 << bit
				}
			}
		}
		v.Limits[p.Session] = p.limit
		v.Full[p.Session], v.Trial[p.Session] = g.isFull(*p), g.has(*p, flagTrial)
		if h := g.flagOf(*p, flagSpare); h.Held {
			v.Claims[p.Session] = h.Session
		}
	}
}

// without returns the view without the seats of the peers for which drop is true.
func (g *group) without(v View, drop func(peer) bool) View {
	dropped := make(map[string]bool)
	for _, p := range g.peers {
		dropped[p.Session] = drop(p)
	}
	v.Seats = slices.DeleteFunc(slices.Clone(v.Seats), func(s string) bool { return dropped[s] })
	return v
}
