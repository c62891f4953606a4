package listing

import (
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// crontab has the processes of simba cron --failover that share a name.
type crontab struct {
	name      string
	active    simba.Holder
	processes []simba.Holder // including the active one
}

// findCrontabs separates the leases of such processes from the others.
func findCrontabs(holders []simba.Holder) (found []*crontab, others []simba.Holder) {
	byName := make(map[string]*crontab)
	for _, h := range holders {
		name, _ := job.Stem(h.Name)
		isActive := h.Name == cronnote.ActiveName(name)
		if !isActive && !strings.HasPrefix(h.Name, name+":simba.process.") {
			others = append(others, h)
			continue
		}
		if byName[name] == nil {
			byName[name] = &crontab{name: name}
			found = append(found, byName[name])
		}
		if c := byName[name]; isActive {
			c.active = h
		} else {
			c.processes = append(c.processes, h)
		}
	}
	return found, others
}

func (l Leases) crontab(name string) *crontab {
	for _, c := range l.crontabs {
		if c.name == name {
			return c
		}
	}
	return nil
}

// HasCrontab reports whether processes of simba cron --failover use a name, even if a task has it too.
func (l Leases) HasCrontab(name string) bool { return l.crontab(name) != nil }

// Active returns the active process of a name with [KindCrontab], as the holder of that name.
func (l Leases) Active(name string) simba.Holder { return l.crontab(name).row().Holder }

func (c *crontab) row() row {
	var standbys []string
	for _, p := range c.processes {
		if p.Session != c.active.Session {
			standbys = append(standbys, Printable(p.Label))
		}
	}
	slices.Sort(standbys)
	r := row{Holder: c.active, detail: "no standby"}
	r.Name = c.name
	if len(standbys) > 0 {
		r.detail = "standbys: " + strings.Join(standbys, ", ")
	}
	if r.Held {
		r.detail = "active; " + r.detail
	}
	return r
}
