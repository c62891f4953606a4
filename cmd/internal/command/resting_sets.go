package command

import (
	"context"
	"slices"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/schedule/jobs"
)

// restingSets returns those names that stand for a set whose replicas all rest after a stall. Such
// replicas have no seats, so only the records of their jobs tell them from single schedules. all has
// the holders of all leases. If the records cannot be read, the leases decide alone.
func restingSets(ctx context.Context, c *connection, all []simba.Holder, names []string) (sets []string) {
	const sampleSize = 100 // for which Lookup makes two calls
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	leases := listing.Arrange(all)
	for _, name := range names {
		schedules := leases.SchedulesBelow(name)
		if len(schedules) == 0 {
			continue
		}
		sample, _ := jobs.Lookup(ctx, c.Client, schedules[:min(len(schedules), sampleSize)]...)
		if slices.ContainsFunc(sample, func(j jobs.Job) bool { return j.Set == name }) {
			sets = append(sets, name)
		}
	}
	return sets
}
