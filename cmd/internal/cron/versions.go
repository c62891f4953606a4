package cron

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/client/access"
	"github.com/simba-go/simba/internal/job"
)

// No rule for names can tell two versions of one crontab from two crontabs with the same line. But
// versions differ only during a deployment. So each process holds a lock that is named for its
// session and its version, and warns if a member of its set lacks the matching lock for long.
// That cannot notice two identical files that are meant for different services. With --failover, a
// standby that has no job in common with the active process also warns at its start.
const (
	compareInterval = 30 * time.Second
	longDeployment  = 10 * time.Minute
	warnInterval    = time.Hour
	comparedSeats   = 32
)

// compareVersions warns of processes with a different crontab, until ctx is done.
func (s *Service) compareVersions(ctx context.Context) {
	access.Of(s.Client).MarkAsTool()
	c := comparison{client: s.Client}
	for {
		round, cancel := context.WithTimeout(ctx, compareInterval)
		t := s.table.Load()
		// The client logs the trouble of the store.
		if others, err := c.findOthers(round, t); err == nil && c.mustWarn(len(others) > 0, time.Now()) {
			s.Log.Warn("simba: other processes run a different crontab under the same name, or have a different "+
				"time zone or user; give all the same file, or give each crontab its own --name",
				"name", t.file.Name, "processes", strings.Join(others, " "))
		}
		cancel()
		select {
		case <-ctx.Done():
			return // Close releases the lock
		case <-time.After(compareInterval):
		}
	}
}

// comparison is the state of compareVersions.
type comparison struct {
	client *simba.Client
	mark   *simba.Lock // nil, or the lock for the version of the last round
	warnAt time.Time   // zero while all processes agree
}

func (c *comparison) mustWarn(differ bool, now time.Time) bool {
	switch {
	case !differ:
		c.warnAt = time.Time{}
	case c.warnAt.IsZero():
		c.warnAt = now.Add(longDeployment)
	case !now.Before(c.warnAt):
		c.warnAt = now.Add(warnInterval)
		return true
	}
	return false
}

// findOthers announces the version of t, and returns the labels of the processes that have not.
func (c *comparison) findOthers(ctx context.Context, t *Table) (labels []string, err error) {
	version := t.version()
	markOf := func(session string) string {
		sum := sha256.Sum256([]byte(session + "\n" + version))
		return fmt.Sprintf("%s:simba.crontab.%x", t.file.Name, sum[:8])
	}
	if err := c.hold(ctx, markOf(c.client.SessionSnapshot().Session)); err != nil {
		return nil, err
	}
	seats := make([]string, comparedSeats)
	for i := range seats {
		seats[i] = job.SeatName(t.file.Name, i)
	}
	members, err := c.client.Holders(ctx, seats...)
	members = slices.DeleteFunc(members, func(h simba.Holder) bool { return !h.Held })
	if err != nil || len(members) == 0 {
		return nil, err
	}
	names := make([]string, len(members))
	for i, member := range members {
		names[i] = markOf(member.Session)
	}
	marks, err := c.client.Holders(ctx, names...)
	for i, mark := range marks {
		if !mark.Held {
			labels = append(labels, members[i].Label)
		}
	}
	return labels, err
}

// hold makes c.mark a valid lock of name.
func (c *comparison) hold(ctx context.Context, name string) (err error) {
	if c.mark != nil {
		if c.mark.Name() == name && c.mark.Valid() {
			return nil
		}
		_ = c.mark.Release(ctx) // the release continues after an error
	}
	c.mark, err = c.client.Lock(ctx, name)
	return err
}

// version is the same for tables that run the same jobs at the same times.
func (t *Table) version() string {
	var jobs []string
	for _, j := range t.Jobs {
		jobs = append(jobs, strings.Join([]string{j.Name, j.Times, j.Zone, t.accounts[j.User].name}, " "))
	}
	slices.Sort(jobs)
	return strings.Join(jobs, "\n")
}
