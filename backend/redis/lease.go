package redis

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/simba-go/simba/backend"
)

// modes are the names of the modes in acquire.lua.
var modes = map[backend.Mode]string{backend.Each: "each", backend.EachOrQueue: "queue", backend.AllOrNone: "all"}

// Acquire implements [backend.Driver].
func (s *Store) Acquire(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	return s.Exchange(ctx, session, nil, names, mode)
}

// Exchange implements [backend.Exchanger].
func (s *Store) Exchange(ctx context.Context, session string, release []backend.Lease, names []string, mode backend.Mode) ([]backend.Outcome, error) {
	args := appendRelease(make([]any, 0, 4+2*len(release)+len(names)), session, release)
	answer, err := s.do(ctx, call{script: acquireScript, waitReplicas: true, args: s.appendAcquire(args, session, names, mode)})
	if err != nil {
		return nil, err
	}
	if answer == nil {
		return nil, backend.ErrExpired
	}
	var r replyReader
	outcomes := s.outcomes(&r, session, names, mode, answer)
	return outcomes, s.wrapErr(r.err)
}

// appendAcquire appends the arguments of acquire_free.lua.
func (s *Store) appendAcquire(args []any, session string, names []string, mode backend.Mode) []any {
	return appendNames(append(args, modes[mode], s.received.greatest(session)), names)
}

func appendNames(args []any, names []string) []any {
	args = slices.Grow(args, len(names))
	for i := range names {
		args = append(args, &names[i]) // a pointer needs no allocation
	}
	return args
}

// outcomes parses the answer of acquire.lua, and records the tokens that the session has received.
func (s *Store) outcomes(r *replyReader, session string, names []string, mode backend.Mode, answer any) []backend.Outcome {
	list := r.list(answer)
	if r.err == nil && len(list) != len(names) {
		r.err = fmt.Errorf("invalid answer of the server: %d outcomes for %d names", len(list), len(names))
	}
	if r.err != nil {
		return nil
	}
	outcomes := make([]backend.Outcome, len(names))
	var greatest uint64
	for i, name := range names {
		outcomes[i] = r.outcome(name, list[i])
		outcomes[i].Queued = outcomes[i].Holder.Held && mode == backend.EachOrQueue
		greatest = max(greatest, outcomes[i].Token)
	}
	s.received.record(session, greatest)
	return outcomes
}

// outcome parses an element of the answer of acquire.lua.
func (r *replyReader) outcome(name string, v any) backend.Outcome {
	switch n, free := v.(int64); {
	case !free:
		return backend.Outcome{Name: name, Holder: r.holder(name, v)}
	case n > 0:
		return backend.Outcome{Name: name, Won: true, Token: r.token(v)}
	default:
		return backend.Outcome{Name: name, Holder: backend.Holder{Name: name}, Withheld: r.duration(-n)}
	}
}

// holder parses the holder of a lease. v is nil if the lease is free.
func (r *replyReader) holder(name string, v any) backend.Holder {
	if v == nil {
		return backend.Holder{Name: name}
	}
	fields := r.fields(v, 4)
	if fields == nil {
		return backend.Holder{Name: name}
	}
	return backend.Holder{
		Name: name, Held: true, Session: r.text(fields[0]), Token: r.token(fields[1]),
		Remaining: r.duration(fields[2]), Label: r.text(fields[3]),
	}
}

// Release implements [backend.Driver].
func (s *Store) Release(ctx context.Context, session string, leases []backend.Lease) error {
	_, err := s.do(ctx, call{script: releaseScript, args: appendRelease(make([]any, 0, 2+2*len(leases)), session, leases)})
	return err
}

// appendRelease appends the arguments of release_free.lua.
func appendRelease(args []any, session string, leases []backend.Lease) []any {
	args = append(args, session, len(leases))
	for i := range leases {
		args = append(args, &leases[i].Name, &leases[i].Token)
	}
	return args
}

// Take implements [backend.Taker].
func (s *Store) Take(ctx context.Context, session string, from backend.Holder) (taken bool, remaining time.Duration, err error) {
	answer, err := s.do(ctx, call{script: takeScript, waitReplicas: true, args: []any{session, from.Name, from.Session, from.Token}})
	if err != nil {
		return false, 0, err
	}
	if answer == nil {
		return false, 0, backend.ErrExpired
	}
	var r replyReader
	remaining = r.duration(answer)
	return remaining > 0, remaining, s.wrapErr(r.err)
}

// Inspect implements [backend.Driver]. Without names, it lists the leases in several calls to the server. It can miss a lease that
// another session acquires between these calls.
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	if len(names) == 0 {
		return s.inspectAll(ctx)
	}
	holders, _, err := s.inspectNames(ctx, names)
	return holders, err
}

// inspectNames returns the holders of names, and for how long the server withholds grants.
func (s *Store) inspectNames(ctx context.Context, names []string) (holders []backend.Holder, withheld time.Duration, err error) {
	sc := inspectScript
	if s.hasOpened.Load() { // the answer may admit a writer or a permit, and that of a replica may be old
		sc = inspectMasterScript
	}
	answer, err := s.do(ctx, call{script: sc, args: appendNames(nil, names)})
	if err != nil {
		return nil, 0, err
	}
	var r replyReader
	fields := r.fields(answer, 2)
	if fields == nil {
		return nil, 0, s.wrapErr(r.err)
	}
	list := r.list(fields[1])
	if r.err == nil && len(list) != len(names) {
		r.err = fmt.Errorf("invalid answer of the server: %d holders for %d names", len(list), len(names))
	}
	if r.err != nil {
		return nil, 0, s.wrapErr(r.err)
	}
	holders = make([]backend.Holder, len(names))
	for i, name := range names {
		holders[i] = r.holder(name, list[i])
	}
	return holders, r.duration(max(r.number(fields[0]), 0)), s.wrapErr(r.err)
}

// inspectAll returns the holders of all leases, sorted by name.
func (s *Store) inspectAll(ctx context.Context) ([]backend.Holder, error) {
	found := make(map[string]backend.Holder)
	for cursor := "0"; ; {
		answer, err := s.do(ctx, call{script: listScript, args: []any{cursor}})
		if err != nil {
			return nil, err
		}
		var r replyReader
		if fields := r.fields(answer, 2); fields != nil {
			cursor = r.text(fields[0])
			r.addHolders(found, fields[1])
		}
		if r.err != nil {
			return nil, s.wrapErr(r.err)
		}
		if cursor == "0" {
			break
		}
	}
	holders := make([]backend.Holder, 0, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		holders = append(holders, found[name])
	}
	return holders, nil
}

// addHolders parses a list of names and holders in turn, and adds them to found. If a name appears twice, the holder with the
// higher token stays.
func (r *replyReader) addHolders(found map[string]backend.Holder, v any) {
	list := r.list(v)
	for i := 0; i+1 < len(list); i += 2 {
		name := r.text(list[i])
		if h := r.holder(name, list[i+1]); h.Token > found[name].Token {
			found[name] = h
		}
	}
}
