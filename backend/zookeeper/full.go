package zookeeper

import (
	"context"
	"fmt"
	"strings"
)

const quotaAdvice = "keep keys for a shorter time, or raise the quota that listquota shows in zkCli.sh"

// isFull reports whether a hard quota has refused a write. The library has no error for that code.
func isFull(err error) bool {
	return err != nil && strings.Contains(err.Error(), "unknown error: -125")
}

// withRoom calls call. If a quota refuses it, it is repeated after a sweep of expired notes.
func (s *Store) withRoom(ctx context.Context, call func() error) error {
	if err := call(); !isFull(err) {
		return err
	}
	failure := s.room.Make(ctx, s.lifetime, s.SweepNotes)
	err := call()
	if isFull(err) && failure != nil {
		return fmt.Errorf("%w; %v", err, failure)
	}
	return err
}
