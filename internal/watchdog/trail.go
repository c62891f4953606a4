package watchdog

// Trail collects the terms from whose contexts a context is derived. Pass a pointer to it as the key
// of a value: the context of each term adds that term, and passes the lookup on.
type Trail[Term any] []Term
