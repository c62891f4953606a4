package mysql

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/pollwatch"
	"github.com/simba-go/simba/backend/internal/sqlstore"
)

// claimSQL does what confirmHandoversSQL does for one name, and returns its token. It changes nothing
// unless the session has the lease, so the next owner can poll with it. It is not prepared, because
// large fleets have chosen max_prepared_stmt_count for two statements on each connection.
var claimSQL = placeholders.Replace(confirmSQL + ` ? AND expires_at > {{now}} AND ` + isWritable + atServer + `
	AND LAST_INSERT_ID((SELECT token FROM simba_lease FORCE INDEX (PRIMARY) WHERE name = ? AND session = ? AND NOT released)) > 0`)

// poller makes the calls of one watch. While the session is the first in the only queue in which it
// waits, it polls with claimSQL, which saves the round trip of the confirmation. That statement shows
// nothing else, so a complete poll follows when the owner should expire, or after half a second.
type poller struct {
	store *Store
	set   *backend.NameSet

	// What the last complete poll has found. awaited is zero unless claimSQL can replace the next one.
	session string
	awaited pollwatch.Lease
	readAt  time.Time

	claimed backend.Lease // by the last poll
	failed  uint64        // the token of the awaited lease when claimSQL last failed, as on a read-only server
}

// read implements the function Read of [pollwatch.Source].
func (p *poller) read(ctx context.Context, names []string) ([]pollwatch.Lease, error) {
	p.claimed = backend.Lease{}
	if at := p.store.granting.Load(); at != nil && p.mayClaim(names) {
		if l, err := p.claim(ctx, *at); err == nil {
			return []pollwatch.Lease{l}, nil
		}
		p.failed = p.awaited.Token
	}
	p.session, p.awaited = p.set.Session(), pollwatch.Lease{}
	leases, err := p.store.poll(ctx, p.session, names)
	if err == nil {
		err = p.countPlaces(ctx, leases)
	}
	if i := slices.IndexFunc(leases, func(l pollwatch.Lease) bool { return l.Place == 1 }); i >= 0 {
		p.awaited, p.readAt = leases[i], time.Now()
	}
	return leases, err
}

// simba_poll counts the places after the second only in a poll of few names, and for young leases.
const (
	fewNames   = 16
	youngLease = time.Minute
)

// countPlaces polls the busy locks among many leases again, because an estimate of their places can
// be too high, and would delay their handovers.
func (p *poller) countPlaces(ctx context.Context, leases []pollwatch.Lease) error {
	if len(leases) <= fewNames {
		return nil
	}
	busy := make(map[string]int) // the index of each
	for i, l := range leases {
		if l.Place > 3 && l.HeldFor > 0 && l.HeldFor < youngLease { // an estimate of 3 is exact
			busy[l.Name] = i
		}
	}
	if len(busy) == 0 || len(busy) > fewNames {
		return nil
	}
	counted, err := p.store.poll(ctx, p.session, slices.Collect(maps.Keys(busy)))
	for _, l := range counted {
		leases[busy[l.Name]] = l
	}
	return err
}

func (p *poller) mayClaim(names []string) bool {
	l := p.awaited
	isCurrent := p.session == p.set.Session() && time.Since(p.readAt) < min(l.Remaining, pollwatch.DefaultInterval)
	return len(names) == 1 && names[0] == l.Name && isCurrent && l.Token != p.failed && !p.set.Observed(l.Name)
}

// claim returns the state of the awaited lease. Unless the session has it, it counts as unchanged.
func (p *poller) claim(ctx context.Context, at serverID) (pollwatch.Lease, error) {
	l := p.awaited
	won, token, err := p.store.execText(ctx, claimSQL, p.session, at, l.Name, p.session)
	if !won || err != nil {
		age := time.Since(p.readAt)
		l.Remaining, l.HeldFor = l.Remaining-age, l.HeldFor+age
		return l, err
	}
	p.awaited, p.claimed = pollwatch.Lease{}, backend.Lease{Name: l.Name, Token: uint64(token)}
	return pollwatch.Lease{Name: l.Name, Token: p.claimed.Token, Session: p.session}, nil
}

// confirm implements the function Confirm of [pollwatch.Source].
func (p *poller) confirm(ctx context.Context, session string, leases []backend.Lease) bool {
	isClaimed := session == p.session && len(leases) == 1 && leases[0] == p.claimed
	return isClaimed || p.store.confirmHandovers(ctx, session, leases)
}

// poll returns the state of leases, with the places of a session in their queues.
func (s *Store) poll(ctx context.Context, session string, names []string) (leases []pollwatch.Lease, err error) {
	err = s.query(ctx, s.mainPool, func(_ int, row sqlstore.Row) error {
		var l pollwatch.Lease
		var remaining, heldFor int64
		err := row.Scan(&l.Name, &l.Token, &l.Session, &remaining, &l.Place, &heldFor)
		l.Remaining, l.HeldFor = sqlstore.Microseconds(remaining), sqlstore.Microseconds(heldFor)
		leases = append(leases, l)
		return err
	}, "CALL simba_poll(?, ?)", session, jsonNames(names))
	return leases, err
}
