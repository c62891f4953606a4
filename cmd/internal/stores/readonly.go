package stores

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// ReadOnly returns the store for a client that only looks up and observes holders. The session of that
// client exists only in this process, so the user needs no permission to write.
func ReadOnly(store backend.Store) backend.Store { return readOnly{store} }

type readOnly struct{ backend.Store }

func (s readOnly) Behavior() actor.Behavior {
	return &readOnlyBehavior{store: s.Store.Behavior()}
}

// readOnlyBehavior answers the requests about the session itself, and passes the others on.
type readOnlyBehavior struct {
	store    actor.Behavior
	lease    time.Duration
	sessions int
}

func (b *readOnlyBehavior) Receive(ctx actor.Context, msg actor.Message) {
	switch m := msg.(type) {
	case *backend.OpenRequest:
		b.lease = m.Lease
		b.sessions++
		ctx.Send(m.ReplyTo, &backend.OpenAnswer{ID: m.ID, Grant: backend.Grant{Session: fmt.Sprint("read-only-", b.sessions), Remaining: b.lease}})
	case *backend.RenewRequest:
		ctx.Send(m.ReplyTo, &backend.RenewAnswer{ID: m.ID, Renewal: backend.Renewal{Remaining: b.lease}})
	case *backend.CloseRequest:
		ctx.Send(m.ReplyTo, &backend.CloseAnswer{ID: m.ID})
	case *backend.WatchRequest:
		anonymous := *m
		anonymous.Session = ""
		b.store.Receive(ctx, &anonymous)
	default:
		b.store.Receive(ctx, msg)
	}
}
