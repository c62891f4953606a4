//go:build unix

package command

import (
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/job/cronnote"
)

// These are the remedies of docs/runbook.md for a job that no process runs.
func TestRemediesForUnreadableRecords(t *testing.T) {
	const forget = "jobs forget shop --yes"
	for lease, commands := range map[string][]string{
		cronnote.ActiveName("shop"): {"cron --failover --name shop EMPTY"},
		job.ControlName("shop"):     {"jobs pause shop", "jobs resume shop"},
		job.KeyName("shop", "k"):    {forget + " --key k"},
		job.BucketName("shop", "k"): {forget},
		job.CheckpointName("shop"):  {forget},
		job.PeriodName("shop"):      {forget},
		job.RunsName("shop"):        {forget},
		job.SourceName("shop"):      {forget},
		job.SummaryName("shop"):     {forget},
	} {
		inVirtualTime(t, func(e *localEnv) {
			isNamed := func() bool {
				_, output := e.start("jobs").wait()
				return strings.Contains(output, "record="+lease)
			}
			e.damage(lease, "{")
			expectEqual(e.t, lease+" is named before", isNamed(), true)
			for _, command := range commands {
				var file []string
				if rest, ok := strings.CutSuffix(command, "EMPTY"); ok {
					command, file = rest, []string{e.crontab("")}
				}
				e.start(command, file...).stopAfter(time.Minute).wait()
			}
			expectEqual(e.t, lease+" is named afterwards", isNamed(), false)
		})
	}
}
