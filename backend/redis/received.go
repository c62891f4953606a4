package redis

import "sync"

// receivedTokens has the greatest token that each open session of a store has received. A server
// that does not know this token has lost writes. The zero value is empty.
type receivedTokens struct {
	mu     sync.Mutex
	tokens map[string]uint64
}

func (r *receivedTokens) begin(session string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.tokens == nil {
		r.tokens = make(map[string]uint64)
	}
	r.tokens[session] = 0
}

func (r *receivedTokens) end(session string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.tokens, session)
}

func (r *receivedTokens) record(session string, token uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if greatest, open := r.tokens[session]; open && token > greatest {
		r.tokens[session] = token
	}
}

func (r *receivedTokens) greatest(session string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tokens[session]
}
