package resource

import (
	"cmp"
	"sync"
	"sync/atomic"
)

// Case is one case of simbatest.Check, as a resource of its setup sees it. Any goroutine may use
// it.
type Case struct {
	// IsServiceTurn is true while the processes run, except during an effect or a property.
	IsServiceTurn atomic.Bool

	mu      sync.Mutex
	err     error
	reviews []func(hasFailed bool) (remarks []string)
}

// cases has the running cases, by the *rapid.T of their setup.
var cases sync.Map

// Begin lets [CaseOf] find the case by t, until end is called.
func (c *Case) Begin(t any) (end func()) {
	cases.Store(t, c)
	return func() { cases.Delete(t) }
}

// CaseOf returns the case whose setup has received t. Outside of Check, it returns a new case.
func CaseOf(t any) *Case {
	if c, ok := cases.Load(t); ok {
		return c.(*Case)
	}
	return new(Case)
}

// Refuse ends the whole check with err when this case ends, or when its time cannot pass. It is for
// goroutines that cannot use [Abort].
func (c *Case) Refuse(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = cmp.Or(c.err, err)
}

// Err returns the first error of [Case.Refuse], or nil.
func (c *Case) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

// OnEnd calls review in real time, after the cleanups of the case. Its remarks follow the story of
// a failure, or the summary of a check that passes.
func (c *Case) OnEnd(review func(hasFailed bool) (remarks []string)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reviews = append(c.reviews, review)
}

// Review calls the functions of [Case.OnEnd], and returns their remarks.
func (c *Case) Review(hasFailed bool) (remarks []string) {
	c.mu.Lock()
	reviews := c.reviews
	c.mu.Unlock()
	for _, review := range reviews {
		remarks = append(remarks, review(hasFailed)...)
	}
	return remarks
}
