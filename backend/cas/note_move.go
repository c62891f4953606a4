package cas

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"

	"github.com/simba-go/simba/backend/internal/backoff"
	"github.com/simba-go/simba/backend/internal/notelist"
)

// A note is written into its lease's record. After an unknown outcome, the owner rewrites the
// record before it confirms any note. A note with a lifetime moves to note/NAME before that record
// is deleted, and after its expiry was entered under due. An unlisted note moves too, but is never
// due.
//
// No note goes back, if reads are current:
//
//   - A note in lease/NAME counts before a moved one. Readers look there first, so they miss
//     no move.
//   - A late write fails, because each change of owner changes the record.
//   - A late move revives nothing; see moveNote. A newer note leaves lease/ only after note/NAME
//     was replaced or deleted, so the late move either fails or is hidden by the newer note.
//
// A sweep checks that a name is free, and then deletes its expired note. A session that acquires
// the name in between can see the version drop to 0.

// readMoved reads the moved note of a name. The version is empty if there is no such record.
func (s *Store) readMoved(ctx context.Context, name string) (moved movedRecord, version string, err error) {
	e, err := s.kv.Get(ctx, notePrefix+name)
	if err == nil && e.Version != "" {
		err = decode(e, &moved)
	}
	return moved, e.Version, err
}

// moveNote prepares the deletion of a record whose note has a lifetime. It copies the note to its
// own key or, if the note is gone, deletes that key. It returns ErrChanged if the record has changed.
//
// A late copy must not revive a note that was deleted meanwhile. So a new key is created without
// the note, and the copy replaces a version that existed before the record was found unchanged.
func (s *Store) moveNote(ctx context.Context, state nameState, gone bool) error {
	key := notePrefix + state.name
	for retries := 0; ; retries = backoff.Wait(ctx, retries) {
		var version string
		var err error
		if gone || retries > 0 {
			var e Entry
			e, err = s.kv.Get(ctx, key)
			version = e.Version
		}
		if err != nil || gone && version == "" {
			return err
		}
		if version == "" {
			if version, err = s.put(ctx, key, movedRecord{Nonce: rand.Text()}, ""); errors.Is(err, ErrChanged) {
				continue
			} else if err != nil {
				return err
			}
		}
		switch current, err := s.kv.Get(ctx, leasePrefix+state.name); {
		case err != nil:
			return err
		case current.Version != state.version:
			return ErrChanged
		case gone:
			err = s.kv.Delete(ctx, key, version)
			if !errors.Is(err, ErrChanged) {
				return err
			}
		default:
			_, err = s.put(ctx, key, movedRecord{*state.Note, rand.Text()}, version)
			if !errors.Is(err, ErrChanged) {
				return err
			}
		}
	}
}

const microsPerSecond = 1_000_000

// dueAt returns the second after which a sweep removes a note. It rounds up by at most a sixteenth
// of the lifetime, or to a second. So few different times exist, however many notes there are.
func dueAt(note *noteRecord) uint64 {
	step := uint64(1) << (bits.Len64(max(uint64(note.Lifetime.Seconds())/16, 1)) - 1)
	return (note.Expires/microsPerSecond/step + 1) * step
}

// dueKind returns the prefix of the records with the names that are due at a second.
func dueKind(at uint64) string { return fmt.Sprintf("due-%d/", at) }

// announceExpiry records when a sweep must look at the notes that are about to be moved.
func (s *Store) announceExpiry(ctx context.Context, states []nameState, t timeRange) error {
	due := make(map[uint64][]string)
	var times []uint64
	for _, state := range states {
		if note := state.Note; note != nil && !note.isGone(t) && !notelist.IsEndless(note.Lifetime) {
			at := dueAt(note)
			if due[at] = append(due[at], state.name); len(due[at]) == 1 {
				times = append(times, at)
			}
		}
	}
	return parallel(len(times), func(i int) error {
		for names := range slices.Chunk(due[times[i]], namesPerRecord) {
			_, err := s.put(ctx, dueKind(times[i])+rand.Text(), namesRecord{Names: names}, "")
			if err != nil && !errors.Is(err, ErrChanged) { // ErrChanged: the KV has sent it twice
				return err
			}
		}
		return s.markDue(ctx, times[i])
	})
}

// markDue records that names are due at a second.
func (s *Store) markDue(ctx context.Context, at uint64) error {
	_, err := s.put(ctx, duePrefix+strconv.FormatUint(at, 10), struct{}{}, "")
	if errors.Is(err, ErrChanged) {
		return nil
	}
	return err
}
