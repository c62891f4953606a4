package eventlog

import (
	"time"

	"github.com/simba-go/simba/observe"
)

// The log names an unreadable record once per namingPeriod. Records beyond maxNamed share one
// limited warning.
const (
	namingPeriod = time.Hour
	maxNamed     = 100
)

// namedRecords has the warnings about unreadable records that were logged in the current period.
type namedRecords struct {
	texts map[string]bool
	until time.Time
}

func (l *eventLog) unreadableRecord(now time.Time, e observe.StoreWarning) {
	if !now.Before(l.named.until) {
		l.named = namedRecords{make(map[string]bool), now.Add(namingPeriod)}
	}
	args := []any{"cause", e.Cause, "detail", e.Text}
	switch {
	case l.named.texts[e.Text]:
	case len(l.named.texts) < maxNamed:
		l.named.texts[e.Text] = true
		l.log.Warn(storeNeedsAttention, args...)
	default:
		l.warnLimited(now, warning{storeNeedsAttention, "unreadable records"}, args...)
	}
}
