package redis

import (
	"sync"

	"github.com/simba-go/simba/backend"
)

// receivedTokens has the greatest token that each large session has received. A server that does not
// know this token has lost writes. Small sessions need no such check, because each of their renewals
// lists their leases. The zero value is empty.
type receivedTokens struct {
	mu     sync.Mutex
	tokens map[string]uint64
}

// resize starts or ends the tracking of a session that has count leases.
func (r *receivedTokens) resize(session string, count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tokens == nil {
		r.tokens = make(map[string]uint64)
	}
	if _, tracked := r.tokens[session]; count <= backend.SmallSession {
		delete(r.tokens, session)
	} else if !tracked {
		r.tokens[session] = 0
	}
}

func (r *receivedTokens) record(session string, token uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if greatest, tracked := r.tokens[session]; tracked && token > greatest {
		r.tokens[session] = token
	}
}

// greatest returns 0 for a session that is not tracked.
func (r *receivedTokens) greatest(session string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tokens[session]
}
