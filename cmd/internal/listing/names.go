package listing

import (
	"fmt"
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
)

// Kind says what a name that a user has chosen stands for.
type Kind uint8

// The kinds.
const (
	KindLease   Kind = iota // a lock, a task or a schedule, or a name that is not in use
	KindGroup               // a group with members
	KindSet                 // a set of schedules with members, or a crontab in the default mode
	KindCrontab             // a crontab of simba cron --failover
	KindLine                // a name within such a crontab
	KindPermits             // a semaphore or a read-write lock
	KindOnce                // a name of Once
)

// Leases are the held leases of a store, arranged by the names that users have chosen.
type Leases struct {
	groups   []*Group
	sets     []*Group
	crontabs []*crontab
	permits  []*permitStatus
	byStem   map[string][]*permitStatus // the same
	others   []simba.Holder
	held     map[string]bool // by the name of the lease
}

// Arrange takes the holders of all leases, and the names of sets that may have no members.
func Arrange(all []simba.Holder, sets ...string) Leases {
	l := Leases{held: make(map[string]bool, len(all))}
	for _, h := range all {
		l.held[h.Name] = true
	}
	l.groups, l.others = findGroups(all)
	l.permits, l.others = findPermits(l.others)
	l.byStem = make(map[string][]*permitStatus)
	for _, p := range l.permits {
		stem := slots.Stem(p.name)
		l.byStem[stem] = append(l.byStem[stem], p)
	}
	l.permits = slices.DeleteFunc(l.permits, func(p *permitStatus) bool { return p.kind == slots.Write })
	l.crontabs, l.others = findCrontabs(l.others)
	l.sets, l.others = findSets(l.others, l.held, sets)
	return l
}

// Resolve returns what a name stands for. A plain lease of that name comes first.
func (l Leases) Resolve(name string) Kind {
	switch {
	case l.Plain(name).Held:
		return KindLease
	case l.crontab(name) != nil:
		return KindCrontab
	case named(l.groups, name) != nil:
		return KindGroup
	case named(l.sets, name) != nil:
		return KindSet
	case slices.ContainsFunc(l.permits, func(p *permitStatus) bool { return p.name == name }):
		return KindPermits
	case slices.ContainsFunc(l.others, func(h simba.Holder) bool { return job.IsKeyName(h.Name, name) }):
		return KindOnce
	case slices.ContainsFunc(l.crontabs, func(c *crontab) bool { return strings.HasPrefix(name, job.InSet(c.name, "")) }):
		return KindLine
	}
	return KindLease
}

// Plain returns the holder of the lock, task or schedule with this name.
func (l Leases) Plain(name string) simba.Holder {
	for _, h := range l.others {
		if h.Name == name {
			return h
		}
	}
	return simba.Holder{Name: name}
}

// Members returns the group or set with this name, which is empty if it has no members.
func (l Leases) Members(name string) *Group {
	if g := named(slices.Concat(l.groups, l.sets), name); g != nil {
		return g
	}
	return &Group{}
}

func named(groups []*Group, name string) *Group {
	for _, g := range groups {
		if g.name == name {
			return g
		}
	}
	return nil
}

// Hint names the command that knows more than the holder of the lease name tells, or returns "".
func (k Kind) Hint(name string) string {
	var format string
	switch k {
	case KindGroup:
		format = "%[1]q is a group; simba status %[1]s shows its members"
	case KindSet:
		format = "%[1]q is a set of schedules; simba jobs %[1]s shows its jobs and their leaders"
	case KindLine:
		format = "a line of cron --failover needs no lease; simba jobs %s shows its leader"
	case KindPermits:
		format = "%[1]q can have several holders; simba status %[1]s shows them all"
	case KindOnce:
		format = "each key of %[1]q has a separate lease; simba status %[1]s shows those that run"
	default:
		return ""
	}
	return fmt.Sprintf(format, name)
}
