//go:build unix

package command

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/status"
)

func TestOperatorsLearnOfAnUnreadableTickSizeOrKey(t *testing.T) {
	for lease, lines := range map[string][]string{
		"report":                    {"jobs", "jobs report", "jobs pause report", "jobs forget report --yes"},
		"orders:join":               {"jobs", "jobs orders", "jobs pause orders", "jobs forget orders --yes"},
		"shards:join":               {"jobs", "jobs shards", "jobs shards:0", "jobs pause shards"},
		job.KeyName("once", "k"):    {"jobs forget once --key k --yes"},
		job.BucketName("once", "k"): {"jobs forget once --key k --yes"},
	} {
		for _, line := range lines {
			inVirtualTime(t, func(e *localEnv) {
				e.damage(job.RunsName("report"), "{}")
				e.damage(job.RunsName("shards:0"), "{}")
				e.damage(job.SummaryName("orders"), `{"name":"orders","members":"left"}`)
				e.damage(lease, "{")
				if _, output := e.start(line).wait(); strings.Count(output, "record="+lease) != 1 {
					e.t.Errorf("%s: want one warning about %s, got:\n%s", line, lease, output)
				}
			})
		}
	}
}

func TestNotesOfUsersAreNotUnreadable(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.damage("clock", "tick tock")
		e.damage("club:join", "open")
		e.damage("plain", "mine")
		e.damage(job.RunsName("plain"), `{"volatile":true}`)
		e.damage(job.KeyName("once", "k"), "+") // as in a folded list
		for _, line := range []string{"jobs", "jobs clock", "jobs club", "jobs plain"} {
			if _, output := e.start(line).wait(); strings.Contains(output, "WARN") {
				e.t.Errorf("%s: want no warning, got:\n%s", line, output)
			}
		}
	})
}

func TestPageNamesAnUnreadableRecord(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		lease := job.RunsName("report")
		e.damage(lease, "{")
		c := e.client("web")
		page, body := status.Page(c), httptest.NewRecorder()
		for range 2 { // the page reloads itself
			page.ServeHTTP(body, httptest.NewRequest("GET", "/", nil))
		}
		e.expectNamed(c, lease)
		expectEqual(e.t, "the page names the record", strings.Contains(body.Body.String(), lease), true)
	})
}
