package listing

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

// A row is one line of the table of holders.
type row struct {
	simba.Holder
	keys   int    // the number of keys of Once that the holder runs
	detail string // what else the row says
}

// remark returns the text at the end of the row, or "".
func (r row) remark() string {
	if r.detail != "" {
		return "\t" + r.detail
	}
	if r.keys == 0 {
		return ""
	}
	return "\trunning keys: " + strconv.Itoa(r.keys)
}

// foldReserved returns rows in which each process appears once for a job, under the name of that
// job, whichever of its reserved names it holds. all has the leases that other tables show as well.
// The lease of a summary gets no row, because its holder need not have the job. Neither does
// the key of a limiter, which is held only for a round trip.
func foldReserved(leases, all []simba.Holder) (rows []row) {
	type place struct{ name, session string }
	led := make(map[place]bool)
	for _, h := range all {
		for _, record := range job.RecordNames(h.Name) {
			led[place{record, h.Session}] = true
		}
	}
	index := make(map[place]int)
	for _, h := range leases {
		if _, isReserved := job.Stem(h.Name); !isReserved {
			index[place{h.Name, h.Session}] = len(rows)
			rows = append(rows, row{Holder: h})
		}
	}
	plain := len(rows)
	for _, h := range leases {
		name, isReserved := job.Stem(h.Name)
		if !isReserved || job.IsSummaryName(h.Name) || job.HasRole(h.Name, job.RateInfix) || led[place{h.Name, h.Session}] {
			continue
		}
		i, found := index[place{name, h.Session}]
		if !found {
			i = len(rows)
			index[place{name, h.Session}] = i
			rows = append(rows, row{Holder: h})
			rows[i].Name = name
		}
		if job.IsKeyName(h.Name, name) {
			rows[i].keys++
		}
	}
	if len(rows) > plain {
		slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.Name, b.Name) })
	}
	return rows
}
