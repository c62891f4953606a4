//deterministic:ignore this file watches user code, which runs on goroutines

package task

import (
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/term"
)

// watchedCall is the state of one call of OnRevoked.
type watchedCall struct{ late, returned atomic.Bool }

// watchRevoked reports the OnRevoked of t, unless returned is called within [HostConfig.Patience].
// The election's actor cannot do that, because an inline callback blocks it.
func (h *Host) watchRevoked(t *term.Term) (returned func()) {
	if h.Patience == 0 || h.Listener.OnRevoked == nil {
		return func() {}
	}
	call := new(watchedCall)
	h.revoked.Store(call)
	timer := time.AfterFunc(h.Patience, func() {
		call.late.Store(true)
		h.Sink(observe.CallbackHanging{Name: h.Name, Token: t.Token(), Callback: "OnRevoked", Took: h.Patience})
	})
	return func() {
		timer.Stop()
		call.returned.Store(true)
	}
}

// Hanging reports whether OnRevoked has been due for [HostConfig.Patience], and has not returned.
// It is safe for concurrent use.
func (h *Host) Hanging() bool {
	call := h.revoked.Load()
	return call != nil && call.late.Load() && !call.returned.Load()
}

// Revoking is like Hanging, but is true from the moment at which OnRevoked is due.
func (h *Host) Revoking() bool {
	call := h.revoked.Load()
	return call != nil && !call.returned.Load()
}
