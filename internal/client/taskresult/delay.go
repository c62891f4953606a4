package taskresult

import (
	"fmt"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

// Delayed records the pause of a task that may be killing its process. It is stored as a failure, so
// older commands show it too. The next run ends it by returning nil, or by lasting for probation.
func (r *Recorder) Delayed(e observe.TaskDelayed, probation time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nextProbation = probation
	summary := job.Summary{Name: e.Name, Token: e.Token, Next: time.Now().Add(e.In).UnixMilli()}
	r.record(summary, fmt.Errorf("the task may be what kills its process: %d of its starts have died", e.Deaths))
}
