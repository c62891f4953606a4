package job

import "slices"

// OwnAttempts has the last attempts of requests that a process has made, in case the store loses
// their claims or results (ADR 65). Each has the Token of its claim. A value never changes, so a
// [Change] may use it. The zero value is empty.
type OwnAttempts struct{ requests []Request }

// maxOwnAttempts limits the number of requests that a process remembers for one job.
const maxOwnAttempts = 16

// With returns a copy that has r as the last attempt of its request.
func (a OwnAttempts) With(r Request) OwnAttempts {
	kept := slices.DeleteFunc(slices.Clone(a.requests), func(old Request) bool { return old.ID == r.ID })
	return OwnAttempts{append(kept[max(len(kept)+1-maxOwnAttempts, 0):], r)}
}

// IsEmpty reports whether the process has made no attempt.
func (a OwnAttempts) IsEmpty() bool { return len(a.requests) == 0 }

// AreMissingIn reports whether Restore would change c.
func (a OwnAttempts) AreMissingIn(c Control) bool {
	return slices.ContainsFunc(a.requests, func(own Request) bool { return lacks(c.Find(own.ID), own) })
}

// Restore is a [Change] that adds the claims and results that the open requests of c lack.
func (a OwnAttempts) Restore(c *Control) {
	for _, own := range a.requests {
		if stored := c.Find(own.ID); lacks(stored, own) {
			if own.State != RequestStarted {
				own.Token, own.Adopted = 0, false
			}
			own.By = stored.By // an operator may have shortened it
			*stored = own
		}
	}
}

// lacks reports whether stored, which may be nil, is open and older than the attempt own.
func lacks(stored *Request, own Request) bool {
	if stored == nil || !stored.IsOpen() {
		return false
	}
	lacksResult := stored.Attempt == own.Attempt && stored.RunsUnder(own.Token) && own.State != RequestStarted
	return stored.Attempt < own.Attempt || lacksResult
}
