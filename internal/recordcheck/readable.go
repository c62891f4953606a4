package recordcheck

import (
	"encoding/json"
	"strings"

	"github.com/simba-go/simba/internal/cronnote"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule"
)

// isReadable reports whether each reader of a lease accepts the text of its note. Programs and later
// releases may keep anything under other names.
func isReadable(lease, text string) bool {
	stem, isDerived := job.Stem(lease)
	if !isDerived || text == "" {
		return true
	}
	// The lease of a long name has a hash after its role.
	hasRole := func(name func(string) string) bool {
		return strings.HasPrefix(lease[len(stem):]+".", name("")+".")
	}
	switch {
	case hasRole(job.RunsName):
		_, ok := schedule.ParseRecord(text)
		return ok && decodes[cronnote.Record](text)
	case hasRole(job.PeriodName):
		_, ok := job.ParsePeriodRun(text)
		return ok
	case hasRole(job.SourceName):
		_, ok := job.ParseSource(text)
		return ok
	case hasRole(job.SummaryName):
		_, ok := job.ParseSummary(text)
		return ok
	case hasRole(job.ControlName):
		return decodes[job.Control](text)
	case hasRole(cronnote.ActiveName):
		return decodes[cronnote.Claims](text)
	}
	return true
}

func decodes[T any](text string) bool { return json.Unmarshal([]byte(text), new(T)) == nil }
