package simba

import (
	"fmt"
	"slices"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/client/lifecycle"
	"github.com/simba-go/simba/internal/client/names"
	"github.com/simba-go/simba/internal/group"
	"github.com/simba-go/simba/internal/schedule"
)

// CheckName returns a [*NameError] unless a program may use name for a lease or a job: 1 to 128
// characters of A-Z a-z 0-9 . _ : -, and not "." or "..".
//
// It also refuses the names that only Simba uses: those that contain ":simba.", the leases of
// semaphores and read-write locks such as "api:slot.0" and "api:reader.queue", "simba.requests" and
// "simba.copy". [Client.Holders] and [Client.Observe] accept those. See [Client.Share] for the names
// of a group.
//
// Do not use "simba-doctor-N" either, which simba doctor takes.
func CheckName(name string) error { return names.Check(name) }

// NameFor turns any text, such as an e-mail address, a path or a title in Chinese, into a name that
// passes [CheckName]. Different texts have different names, short of a collision of 128 bits of
// SHA-256. The result is the same in every process and in every version of Simba.
//
// A name that passes is returned unchanged. Any other text becomes at most 96 characters: its
// beginning, with _ for each run of invalid characters and for the colon of ":simba.", then "--" and
// 32 hexadecimal digits of its hash. So does a valid name with such an ending; do not apply NameFor
// twice.
//
// The text is compared byte by byte. Normalise case and Unicode first if they should not matter.
func NameFor(text string) string { return names.For(text) }

// checkName is CheckName, but lets Simba's own tools use the reserved names.
func (c *Client) checkName(name string) error {
	if c.isTool.Load() {
		return backend.CheckName(name)
	}
	return CheckName(name)
}

// checkNames returns an error that lists the first few names that fail check.
func checkNames(names []string, check func(string) error) error {
	const mostListed = 5
	var invalid []error
	for _, name := range names {
		if err := check(name); err != nil && len(invalid) < mostListed {
			invalid = append(invalid, err)
		}
	}
	return joinErrors(invalid...)
}

// limitNames returns the name of [LimitRuns], if plan has one. plan may be nil.
func limitNames(plan *schedule.Plan) []string {
	if plan == nil || plan.Limit.Name == "" {
		return nil
	}
	return []string{plan.Limit.Name}
}

// checkUsable returns a [*NameError] if a name is invalid, or belongs to a group of this client.
func (c *Client) checkUsable(names ...string) error {
	if err := checkNames(names, c.checkName); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.checkOutsideGroups(names)
}

// checkClashes returns a [*NameError] if r and a different resource of this client would contend for
// the leases of a group. One of them would wait forever. It also refuses two kinds of locks of one
// name. The caller holds the client's mutex.
func (c *Client) checkClashes(r resource) error {
	if g, ok := r.(*groupResource); ok {
		return c.checkGroupIsUnused(g.name)
	}
	if l, ok := r.(*lockResource); ok {
		if err := c.checkKinds((*Locks)(l)); err != nil {
			return err
		}
	}
	if !c.services.HasGroups() {
		return nil
	}
	return c.checkOutsideGroups(namesInUse(r))
}

// checkOutsideGroups needs the client's mutex.
func (c *Client) checkOutsideGroups(names []string) error {
	for _, name := range names {
		if l, ok := group.ParseName(name); ok && c.services.InUse(lifecycle.ServiceName{Name: l.Group, Group: true}) {
			const why = "it belongs to the group %q, which this client shares; use a different prefix"
			return &NameError{Name: name, Why: fmt.Sprintf(why, l.Group)}
		}
	}
	return nil
}

// checkGroupIsUnused needs the client's mutex.
func (c *Client) checkGroupIsUnused(name string) error {
	for r := range c.life.All() {
		for _, used := range namesInUse(r) {
			if l, ok := group.ParseName(used); ok && l.Group == name {
				const why = "this client uses %q, which would belong to this group; rename one of them"
				return &NameError{Name: name, Why: fmt.Sprintf(why, used)}
			}
		}
	}
	return nil
}

// namesInUse returns the names that the program has passed for r, unless it is done with them. It
// needs the client's mutex.
func namesInUse(r resource) []string {
	switch r := r.(type) {
	case *electionResource:
		if !r.HasStopped() {
			return append([]string{r.name}, r.limitNames...)
		}
	case *groupResource:
		if !r.HasStopped() {
			return limitNames(r.plan)
		}
	case *lockResource:
		waits := len(r.terms) == 0 && !r.abandoned
		if waits || slices.ContainsFunc(r.terms, (*Term).Valid) {
			return r.names
		}
	case *onceCall:
		return []string{r.name}
	}
	return nil
}
