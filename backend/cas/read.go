package cas

import (
	"context"
	"maps"
	"slices"

	"github.com/simba-go/simba/backend"
)

// listAbove is the number of names up to which the store reads each with a Get. For more, it may
// read all leases with one List.
const listAbove = backend.SmallSession

// The smallest share of all leases that a caller must want for a List.
const (
	// shareOfSet is for a caller that reads all its names in one call, such as a renewal. A record
	// costs much less time in a List than in a Get.
	shareOfSet = 1.0 / 16
	// shareOfBatch is for a caller that may go through all leases in batches, such as a group. A
	// List for each batch would cost the square of their number.
	shareOfBatch = 0.8
)

// readLeases reads the records of names. Without names, it returns all records.
func (s *Store) readLeases(ctx context.Context, names []string, share float64) ([]nameState, error) {
	if len(names) == 0 || len(names) > listAbove && float64(len(names)) >= share*float64(s.listed.Load()) {
		return s.listLeases(ctx, names)
	}
	leases := make([]nameState, len(names))
	err := parallel(len(names), func(i int) (err error) {
		leases[i], err = s.readLease(ctx, names[i])
		return err
	})
	return leases, err
}

// listLeases is readLeases with one List. An invalid record of a different name is no error.
func (s *Store) listLeases(ctx context.Context, names []string) ([]nameState, error) {
	entries, err := s.kv.List(ctx, leasePrefix)
	if err != nil {
		return nil, err
	}
	s.listed.Store(int64(len(entries)))
	byName := make(map[string]Entry, len(entries))
	for _, e := range entries {
		byName[e.Key[len(leasePrefix):]] = e
	}
	if len(names) == 0 {
		names = slices.Collect(maps.Keys(byName))
	}
	leases := make([]nameState, len(names))
	for i, name := range names {
		if e, ok := byName[name]; !ok {
			leases[i].name = name
		} else if leases[i], err = decodeLease(e); err != nil {
			return nil, err
		}
	}
	return leases, nil
}
