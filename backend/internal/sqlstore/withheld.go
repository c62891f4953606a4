package sqlstore

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
)

// Withhold answers an acquisition while the database grants nothing for the time wait. It joins and
// leaves no queue.
//
// A name that the session owns is withheld too. The session asks only for names without a term, and
// the database may have passed it one that a different session has received in a lost commit.
func Withhold(ctx context.Context, d backend.Driver, session string, names []string, wait time.Duration) ([]backend.Outcome, error) {
	holders, err := d.Inspect(ctx, names)
	if err != nil {
		return nil, err
	}
	outcomes := make([]backend.Outcome, len(names))
	for i, name := range names {
		if h := holders[i]; h.Held && h.Session != session {
			outcomes[i] = backend.Outcome{Name: name, Holder: h}
		} else {
			outcomes[i] = backend.Outcome{Name: name, Holder: backend.Holder{Name: name}, Withheld: wait}
		}
	}
	return outcomes, nil
}
