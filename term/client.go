package term

// SetClient says to which client the terms with this deadline belong. The session calls it before
// it shares the deadline.
func SetClient(d *Deadline, client any) { d.client = client }

// Client returns the value of [SetClient], or nil. Package simba needs it for the methods of a term
// that call the store.
func Client(t *Term) any { return t.deadline.client }
