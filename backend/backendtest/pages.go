package backendtest

import (
	"fmt"
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

const (
	// manyRows is more than the usual page of a server, which has up to 1,024 rows.
	manyRows = 1050
	pageRule = "must not stop at the server's first page, or at a limit of rows"
)

// extraNames make manyRows of the largest batch. They sort after its names.
func extraNames() []string { return numbered("extra-%d", manyRows-backend.MaxBatch) }

// expectAllListed checks the lists of a store whose only leases are these of the session.
func (c *client) expectAllListed(leases []backend.Lease) {
	c.Helper()
	if got := len(c.renew().Leases); got != len(leases) {
		c.Fatalf("Renew %s: it returned %d of %d leases", pageRule, got, len(leases))
	}
	c.expectLeases(leases...)
	all := c.inspect()
	if len(all) != len(leases) {
		c.Fatalf("Inspect %s: it returned %d of %d leases", pageRule, len(all), len(leases))
	}
	for i, l := range sorted(leases) {
		c.expectOwner(all[i], l.Name, l.Token)
	}
}

// The records also exceed a megabyte, at which some servers end a page.
func kvListsManyRecords(s *kvSuite) {
	records := s.createMany()
	expectAll := func(method string, list func() ([]cas.Entry, error)) {
		s.eventually(method+" "+pageRule, func() error {
			entries, err := list()
			if err != nil {
				return err
			}
			got := byKey(entries)
			for _, want := range records {
				if !sameRecord(got[want.Key], want) {
					return fmt.Errorf("it returned %d of %d records, and %q is missing or wrong", len(got), len(records), want.Key)
				}
			}
			return nil
		})
	}
	expectAll("List", func() ([]cas.Entry, error) { return s.peer.List(s.ctx(), "note/") })
	if pager, ok := s.peer.(cas.Pager); ok {
		expectAll("ListPage", func() ([]cas.Entry, error) { return listPages(s.ctx(), pager, "note/", backend.MaxBatch) })
	}
}

// createMany creates manyRows records of a kilobyte, several at a time.
func (s *kvSuite) createMany() []cas.Entry {
	const writers = 16
	records := make([]cas.Entry, manyRows)
	s.parallel(writers, func(first int) error {
		for i := first; i < manyRows; i += writers {
			e := &records[i]
			e.Key = fmt.Sprint("note/", i)
			e.Value = fmt.Appendf(nil, `{"test":"%d%s"}`, i, strings.Repeat("x", backend.MaxNote))
			ctx, cancel := s.callContext()
			version, err := s.kv.Put(ctx, e.Key, e.Value, "")
			cancel()
			if err != nil {
				return nil // a busy store may refuse a write
			}
			e.Version = version
		}
		return nil
	})
	for i, e := range records {
		if e.Version == "" {
			records[i] = s.create(fmt.Sprint("note/again-", i))
		}
	}
	return records
}
