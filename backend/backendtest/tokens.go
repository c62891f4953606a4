package backendtest

import "github.com/simba-go/simba/backend"

// R19: each holder gets a greater token than the last, even if the store's clock has not passed
// that token. A running clock hides a missing increment, so the check first moves the tokens ahead
// of it, with [Config.MayRaiseTokens]. With [Store.Advance], the clock stands still anyway.
func handoversNeverRepeatAToken(s *suite) {
	if store, ok := s.store.Driver.(backend.TokenRaiser); ok && s.config.MayRaiseTokens {
		const floor = backend.MaxToken / 2 // as a time, in the year 2112
		ctx, cancel := s.callContext()
		defer cancel()
		if err := store.RaiseTokens(ctx, floor); err != nil {
			s.Fatalf("RaiseTokens: %v", err)
		}
	}
	owner, next := s.open(), s.open()
	token := owner.win("a")
	// A driver may release in a different way once it has waited for the name itself.
	for range 4 {
		token = next.takeTurn("a", token, func() { owner.free("a", token) })
		owner, next = next, owner
	}
	next.takeTurn("a", token, owner.close)
}

// takeTurn waits for name while leave ends the lease with the token last. It returns the new token.
func (c *client) takeTurn(name string, last uint64, leave func()) uint64 {
	c.Helper()
	if !c.config.NoQueues {
		c.queue(name)
	}
	leave()
	token := c.win(name)
	if token <= last {
		c.Fatalf("R19: %q passed to its next holder with token %d, want above %d", name, token, last)
	}
	return token
}
