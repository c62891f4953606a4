package session

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// resendRenewal is the message of the timer that repeats the pending renewal.
type resendRenewal struct{ request *backend.RenewRequest }

// sendRenewal sends the pending renewal, and plans to repeat it if [Params.ResendAfter] asks for that.
//
// A repetition has the same ID, so the first answer to any copy counts, and the deadline is computed
// from the time of the first copy. That is safe for the same reason as a request that the network
// has duplicated: the store has handled each copy after that time (R8).
func (l *lifecycle) sendRenewal(ctx actor.Context, r *backend.RenewRequest) {
	ctx.Send(l.Store, r)
	// The last copy has at least half of ResendAfter for its answer.
	if after := l.Params.ResendAfter; after > 0 && after+after/2 <= r.Timeout {
		l.renewing.resend = ctx.After(after, resendRenewal{r})
	}
}

func (l *lifecycle) resend(ctx actor.Context, last *backend.RenewRequest) {
	again := *last
	again.Timeout = l.renewing.sentAt.Add(l.renewalPeriod()).Sub(ctx.Now())
	if l.renewing.id == last.ID && again.Timeout > 0 {
		l.sendRenewal(ctx, &again)
	}
}
