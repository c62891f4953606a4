package pgtest

import "testing"

func TestNameOfAColumnIsNoWrite(t *testing.T) {
	for sql, want := range map[string]bool{
		"SELECT p.delete, p . Update, 1 AS insert FROM perms p":   false,
		"SELECT p.delete FROM perms p FOR UPDATE":                 true,
		"WITH gone AS (DELETE FROM perms RETURNING *) TABLE gone": true,
		"PREPARE purge AS DELETE FROM perms":                      true,
		"SELECT 1. FOR UPDATE":                                    true,
	} {
		if got := newStatement(sql, false).hasWrite; got != want {
			t.Errorf("%s: hasWrite is %v, want %v", sql, got, want)
		}
	}
}
