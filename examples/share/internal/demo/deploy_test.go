package demo

import (
	"strings"
	"testing"
)

// A partition that is free for a moment has moved once, and only if another process gets it.
func TestMoves(t *testing.T) {
	d := &deployment{}
	for _, owners := range []string{"..a", "aba", ".ba", "aa.", "aab"} {
		d.rows = append(d.rows, row{owners: owners + strings.Repeat(".", Partitions-len(owners))})
	}
	if got := d.moves(); got != 2 {
		t.Errorf("%d moves, want 2", got)
	}
}
