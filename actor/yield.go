package actor

// Yield lets goroutines that are ready run first, so that their messages can arrive. An actor that
// has just answered several callers uses it to collect their next requests without a timer. It has
// no effect in a simulation.
func Yield(ctx Context) {
	if y, ok := ctx.(interface{ yield() }); ok {
		y.yield()
	}
}
