package simba

import (
	"cmp"
	"slices"
	"time"

	"github.com/simba-go/simba/term"
)

// HungFunction is a function that has not returned although its term has ended: a task, OnElected, a
// run of a schedule, or a function under a lock, a permit or a key. Its election does not contend
// until it returns, and [Client.Close] waits for it.
type HungFunction struct {
	Name  string    `json:"name"`  // of the lease
	Token uint64    `json:"token"` // of the term
	Since time.Time `json:"since"` // when the term has ended
}

// termClient is a client as its terms know it.
type termClient Client

// CheckOverrun implements [term.OverrunObserver].
func (c *termClient) CheckOverrun(t *term.Term) { c.overruns.Check(t) }

// client returns the client that has won the term, or nil.
func (t *Term) client() *Client {
	c, _ := term.Client(t.engine()).(*termClient)
	return (*Client)(c)
}

// hungFunctions leaves out the functions that have only just been cancelled, as the event
// TaskOverrunning does.
func (c *Client) hungFunctions() (hung []HungFunction) {
	for t, since := range c.overruns.All() {
		if time.Since(since) >= c.params.MinBackoff {
			hung = append(hung, HungFunction{Name: t.Name(), Token: t.Token(), Since: since})
		}
	}
	slices.SortFunc(hung, func(a, b HungFunction) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Token, b.Token))
	})
	return hung
}
