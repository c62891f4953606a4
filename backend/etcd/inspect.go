package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba/backend"
)

// owner is a session that owns leases and is alive.
type owner struct {
	id        string
	label     string
	lease     time.Duration
	remaining time.Duration
	etcd      clientv3.LeaseID
}

func (o *owner) holder(name string, first entry) backend.Holder {
	return backend.Holder{Name: name, Held: true, Session: o.id, Label: o.label, Token: first.token, Remaining: o.remaining}
}

// readOwner adds a session to owners, if its key exists.
func readOwner(owners map[string]*owner, id string, kvs []*mvccpb.KeyValue) error {
	if len(kvs) == 0 || owners[id] != nil {
		return nil
	}
	var data sessionData
	err := json.Unmarshal(kvs[0].Value, &data)
	if err == nil {
		o := &owner{id: id, label: data.Label, etcd: clientv3.LeaseID(kvs[0].Lease)}
		o.lease, err = time.ParseDuration(data.Lease)
		if err == nil && (o.lease <= 0 || o.lease > maxLease) {
			err = fmt.Errorf("the lease duration is %v", o.lease)
		}
		owners[id] = o
	}
	if err != nil {
		return invalidValue(kvs[0], err)
	}
	return nil
}

// maxParallel limits the number of requests that a call sends at the same time.
const maxParallel = 16

// readRemaining sets how long sessions live if they are not renewed.
func (s *Store) readRemaining(ctx context.Context, owners map[string]*owner) error {
	var running errgroup.Group
	running.SetLimit(maxParallel)
	for _, o := range owners {
		o.remaining = o.lease // if the leader has just changed, the time is not known
		running.Go(func() error {
			return s.once(ctx, func(ctx context.Context) error {
				left, err := s.client.TimeToLive(ctx, o.etcd)
				if err == nil { // the cluster rounds down
					o.remaining = min(time.Duration(max(left.TTL, 0)+1)*time.Second, o.lease)
				}
				return err
			})
		})
	}
	_ = running.Wait() // an owner without an answer keeps its whole lease
	return ctx.Err()
}

// readOwners returns the sessions of entries that are alive, by their ids. Their remaining times are not set.
func (s *Store) readOwners(ctx context.Context, entries []entry) (map[string]*owner, error) {
	var ids []string
	var gets []clientv3.Op
	seen := make(map[string]bool)
	for _, e := range entries {
		if e.key != "" && !seen[e.session] {
			seen[e.session] = true
			ids, gets = append(ids, e.session), append(gets, clientv3.OpGet(s.keys.session(e.session)))
		}
	}
	answers, _, err := s.read(ctx, gets...)
	if err != nil {
		return nil, err
	}
	owners := make(map[string]*owner)
	for i, id := range ids {
		if err := readOwner(owners, id, answers[i].Kvs); err != nil {
			return nil, err
		}
	}
	return owners, nil
}

// readFirst returns the first entries of names, in order.
func (s *Store) readFirst(ctx context.Context, names []string) ([]entry, error) {
	gets := make([]clientv3.Op, len(names))
	for i, name := range names {
		gets[i] = s.getFirst(name)
	}
	answers, _, err := s.read(ctx, gets...)
	if err != nil {
		return nil, err
	}
	entries := make([]entry, len(names))
	for i, answer := range answers {
		if entries[i], err = parseEntry(answer.Kvs); err != nil {
			return nil, err
		}
	}
	return entries, nil
}

// Inspect implements [backend.Driver].
func (s *Store) Inspect(ctx context.Context, names []string) ([]backend.Holder, error) {
	holders, err := s.inspect(ctx, names)
	return holders, s.wrapErr(err)
}

func (s *Store) inspect(ctx context.Context, names []string) (holders []backend.Holder, err error) {
	all := len(names) == 0
	var entries []entry
	if all {
		names, entries, err = s.readAll(ctx)
	} else {
		entries, err = s.readFirst(ctx, names)
	}
	if err != nil {
		return nil, err
	}
	owners, err := s.readOwners(ctx, entries)
	if err == nil {
		err = s.readRemaining(ctx, owners)
	}
	if err != nil {
		return nil, err
	}
	for i, name := range names {
		if o := owners[entries[i].session]; o != nil {
			holders = append(holders, o.holder(name, entries[i]))
		} else if !all {
			holders = append(holders, backend.Holder{Name: name})
		}
	}
	return holders, nil
}

// readAll returns all names that have entries, in byte order, and their first entries.
func (s *Store) readAll(ctx context.Context) (names []string, entries []entry, err error) {
	answers, _, err := s.read(ctx, clientv3.OpGet(s.keys.leases(), clientv3.WithPrefix()))
	if err != nil {
		return nil, nil, err
	}
	first := make(map[string]entry)
	for i := range answers[0].Kvs {
		e, err := parseEntry(answers[0].Kvs[i:])
		if err != nil {
			return nil, nil, err
		}
		name := s.keys.name(e.key)
		if before, ok := first[name]; !ok || e.revision < before.revision {
			first[name] = e
		}
	}
	names = slices.Sorted(maps.Keys(first))
	for _, name := range names {
		entries = append(entries, first[name])
	}
	return names, entries, nil
}
