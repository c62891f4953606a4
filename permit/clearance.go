package permit

// clearance saves a read of the holders. A client that has not won the name may admit callers if
// it is certain that it was waiting for the name while a client with a slot held it: then no plain
// lock was holding the name.
//
// A search proves that in two ways. Either the request for the name was waiting before the search
// was sent, or the store later queues it behind the token that the search has seen, so that the
// name has not changed hands in between.
//
// Invariant: it rests only on what the last search of this turn has read.
type clearance struct {
	queued *lease // the request for the name, if it was waiting when the last read was sent
	token  uint64 // of the name, if the search has found no plain lock on it; otherwise 0
	// cleared is the request for the name for which that is certain. Its callers are admitted without
	// a second read.
	cleared *lease
}

// readSent notes whether the request for the name, which may be nil, is waiting already.
func (c *clearance) readSent(name *lease) {
	c.queued = nil
	if name != nil && name.contended {
		c.queued = name
	}
}

// searched takes the result of a search.
func (c *clearance) searched(found reading) {
	c.forget()
	if !found.slotless.Held {
		c.cleared, c.token = c.queued, found.name.Token
	}
}

// refused notes that the request for the name waits for the holder with this token.
func (c *clearance) refused(name *lease, token uint64) {
	if token == c.token {
		c.cleared = name
	}
}

func (c *clearance) forget() { c.cleared, c.token = nil, 0 }
