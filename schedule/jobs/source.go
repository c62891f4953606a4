package jobs

import (
	"context"

	"github.com/simba-go/simba/internal/job"
)

// AddSources sets [Job.Source] in the jobs that are lines of a crontab, as the machine has them
// that loaded the file last. It makes one call to the store for each 1,000 jobs of sets.
func (o *Operator) AddSources(ctx context.Context, jobs []Job) error {
	var leases []string
	for _, j := range jobs {
		if j.Set != "" && j.State != Removed {
			leases = append(leases, job.SourceName(j.Name))
		}
	}
	if len(leases) == 0 {
		return nil
	}
	return o.read(ctx, nil, func(r reader) error {
		n, err := r.notes(ctx, leases...)
		for i, j := range jobs {
			if source, ok := job.ParseSource(n[job.SourceName(j.Name)].Text); ok {
				jobs[i].Source = source.String()
			}
		}
		return err
	})
}

// sources returns the [Job.Source] of those names for which n has one.
func (n notes) sources(names []string) map[string]string {
	found := make(map[string]string)
	for _, name := range names {
		if source, ok := job.ParseSource(n[job.SourceName(name)].Text); ok {
			found[name] = source.String()
		}
	}
	return found
}
