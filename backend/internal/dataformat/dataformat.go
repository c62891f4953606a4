// Package dataformat implements the record in which a key-value store keeps the version of its
// data. The record has its own key, because clients of format 1 drop the fields that they do not
// know when they rewrite a record.
package dataformat

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/simba-go/simba/backend"
)

// Record is the version of the data. The zero value stands for a missing record, which means
// format 1. Later formats may add fields, and must keep these.
type Record struct {
	// Format is the newest format that was installed.
	Format int `json:"format"`
	// OldestClient is the format that a program must know to use the data.
	OldestClient int `json:"oldest_client"`
}

// Encode returns the record as JSON.
func (r Record) Encode() []byte {
	return fmt.Appendf(nil, `{"format":%d,"oldest_client":%d}`, r.Format, r.OldestClient)
}

var errDamaged = backend.NewError(backend.ErrVersion, "the record with the format of the data is invalid; run simba migrate")

// Check parses a stored record, which is empty if there is none. It returns an error that matches
// [backend.ErrVersion] if a program whose own format is r must not use the data.
func (r Record) Check(value []byte) (stored Record, err error) {
	if len(value) == 0 {
		return Record{}, nil
	}
	if json.Unmarshal(value, &stored) != nil || stored.Format < 1 || stored.OldestClient < 1 {
		return Record{}, errDamaged
	}
	if stored.OldestClient > r.Format {
		err = backend.NewError(backend.ErrVersion, fmt.Sprintf(
			"the data needs a client that knows format %d, and this one knows format %d; upgrade this program", stored.OldestClient, r.Format))
	}
	return stored, err
}

// Steps returns the step of a migration that replaces a stored record by r. There is none if the
// stored record is as new as r, or newer.
func (r Record) Steps(value []byte) ([]string, error) {
	stored, err := r.Check(value)
	if stored.Format >= r.Format || err != nil && !errors.Is(err, errDamaged) {
		return nil, err
	}
	return []string{fmt.Sprintf("record format %d, for clients of format %d and later", r.Format, r.OldestClient)}, nil
}

// Finding compares a stored record with r, for [backend.Diagnoser].
func (r Record) Finding(value []byte) backend.Finding {
	stored, err := r.Check(value)
	f := backend.Finding{Check: "format", Status: backend.OK}
	switch {
	case err != nil:
		f.Status = backend.Problem
		f.Text, f.Advice, _ = strings.Cut(err.Error(), "; ")
	case stored.Format < r.Format:
		f.Status, f.Advice = backend.Warning, "run simba migrate"
		f.Text = fmt.Sprintf("the store works, but has no record of format %d", r.Format)
	default:
		f.Text = fmt.Sprintf("%d, for clients of format %d and later", stored.Format, stored.OldestClient)
	}
	return f
}
