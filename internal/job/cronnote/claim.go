// Package cronnote has the stored formats of simba cron --failover, which the command writes and
// package jobs reads. They may only grow. ADR 60 has the design.
package cronnote

import (
	"encoding/json"
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

// ActiveName returns the lease of the process that runs a crontab. Its note is a [Claims].
func ActiveName(crontab string) string { return crontab + ":simba.active" }

// PresenceName returns the lease that a process holds while it lives and reaches the store.
func PresenceName(crontab string, process uint64) string {
	return fmt.Sprintf("%s:simba.process.%x", crontab, process)
}

// A Claim says how far one term has come.
type Claim struct {
	Token   uint64          `json:"token"`   // of the term
	Process uint64          `json:"process"` // see [PresenceName]
	By      string          `json:"by"`      // the label of that process
	Through schedule.Moment `json:"through"` // no other term may start a tick up to this one
}

// Claims is the note of [ActiveName].
type Claims struct {
	Claim // of the last term
	// Former lets the term before find out whether its last write has happened.
	Former Claim `json:"former,omitzero"`
	// Peak is the greatest Through. The two differ only after a clock was set back.
	Peak    schedule.Moment `json:"peak"`
	Version string          `json:"version"` // a digest of the lines that the last term runs
	// LateTick is the last tick that was claimed late, at LateAt. Later ticks may wait for its runs.
	LateTick schedule.Moment `json:"late_tick,omitempty"`
	LateAt   schedule.Moment `json:"late_at,omitempty"` // by the wall clock
}

// ParseClaims returns the claims in the text of a note. An invalid text has none.
func ParseClaims(text string) (c Claims) {
	if json.Unmarshal([]byte(text), &c) != nil {
		return Claims{}
	}
	return c
}

// Text returns the claims as a note.
func (c Claims) Text() string { return job.EncodeWithin(backend.MaxNote, &c, &c.Former.By, &c.By) }
