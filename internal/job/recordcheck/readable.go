package recordcheck

import (
	"encoding/json"
	"strings"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
	"github.com/simba-go/simba/internal/schedule"
)

// IsReadable reports whether each reader of a lease accepts the text of its note. Programs and later
// releases may keep anything under other names.
func IsReadable(lease, text string) bool {
	if _, isDerived := job.Stem(lease); !isDerived || text == "" {
		return true
	}
	hasRole := func(name func(string) string) bool { return job.HasRole(lease, name("")) }
	const folded = "+" // see backend.NoteQuery.Fold
	switch {
	case job.HasRole(lease, job.KeyInfix):
		_, isComplete := job.ParseCompletion(text)
		return isComplete || text == folded || isCheckpoint(text)
	case job.HasRole(lease, job.BucketInfix):
		return job.IsBucket(text) || text == folded || isCheckpoint(text)
	case job.HasRole(lease, job.RateInfix):
		_, ok := job.ParseRate(text)
		return ok
	case hasRole(job.CheckpointName):
		return isCheckpoint(text)
	case hasRole(job.RunsName):
		_, ok := schedule.ParseRecord(text)
		isLine := strings.Contains(text, `"failover"`) // only such a record has further fields
		return ok && (!isLine || decodes[cronnote.Record](text))
	case hasRole(job.PeriodName):
		_, ok := job.ParsePeriodRun(text)
		return ok
	case hasRole(job.SourceName):
		_, ok := job.ParseSource(text)
		return ok
	case hasRole(job.SummaryName):
		_, ok := job.ParseSummary(text)
		return ok
	case hasRole(job.StartsName):
		_, ok := job.ParseStarts(text)
		return ok
	case hasRole(job.ControlName):
		return decodes[job.Control](text)
	case hasRole(cronnote.ActiveName):
		return decodes[cronnote.Claims](text)
	}
	return true
}

func isCheckpoint(text string) bool {
	_, ok := job.ParseCheckpoint(text)
	return ok
}

func decodes[T any](text string) bool { return json.Unmarshal([]byte(text), new(T)) == nil }
