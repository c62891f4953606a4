package listing

import (
	"testing"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/schedule/jobs"
)

func TestShortListShowsAnInitialDelay(t *testing.T) {
	j := jobs.Job{State: jobs.OK, Reason: job.InDelay + "2027-01-01T00:00:00Z"}
	if short, long := details(j, true), details(j, false); len(short) != 1 || short[0] != "ok: "+j.Reason || len(long) != 0 {
		t.Errorf("a short list has %q, and a long one %q", short, long)
	}
}
