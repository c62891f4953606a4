package cas

import (
	"context"

	"github.com/simba-go/simba/backend"
)

// listAbove is the number of names up to which the store reads each with a Get. For more, it may
// read all leases with one List.
const listAbove = backend.SmallSession

// The smallest share of all records that a caller must want for a List.
const (
	// shareOfSet is for a caller that reads all its names in one call, such as a renewal. A record
	// costs much less time in a List than in a Get.
	shareOfSet = 1.0 / 4
	// shareOfBatch is for a caller that may go through all leases in batches, such as a group. A
	// List for each batch would cost the square of their number.
	shareOfBatch = 0.8
)

// readLeases reads the records of names.
func (s *Store) readLeases(ctx context.Context, names []string, share float64) ([]nameState, error) {
	if s.isWorthAList(ctx, len(names), share) {
		return s.listLeases(ctx, names)
	}
	leases := make([]nameState, len(names))
	err := parallel(len(names), func(i int) (err error) {
		leases[i], err = s.readLease(ctx, names[i])
		return err
	})
	return leases, err
}

// isWorthAList reports whether n names are this share of all records, notes included.
func (s *Store) isWorthAList(ctx context.Context, n int, share float64) bool {
	sizer, ok := s.kv.(Sizer)
	if !ok || n <= listAbove {
		return false
	}
	size, err := sizer.Size(ctx)
	return err == nil && size.Records >= 0 && float64(n) >= share*float64(size.Records)
}

// listLeases is readLeases with one List. An invalid record of a different name is no error.
func (s *Store) listLeases(ctx context.Context, names []string) ([]nameState, error) {
	entries, err := s.kv.List(ctx, leasePrefix)
	if err != nil {
		return nil, err
	}
	byName := make(map[string]Entry, len(entries))
	for _, e := range entries {
		byName[e.Key[len(leasePrefix):]] = e
	}
	leases := make([]nameState, len(names))
	for i, name := range names {
		if err := ctx.Err(); err != nil { // on a busy machine, decoding would make a renewal late
			return nil, err
		}
		if e, ok := byName[name]; !ok {
			leases[i].name = name
		} else if leases[i], err = decodeLease(e); err != nil {
			return nil, err
		}
	}
	return leases, nil
}
