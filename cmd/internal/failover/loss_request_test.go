package failover

import (
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
)

// request asks for a run at a moment, and returns data that have the request, but not its start.
func (p *play) request(moment string) *memory.Model {
	p.until(moment)
	operator := jobs.New(p.server.Connect(nil), simba.WithClock(p.clock)) // unlike p.operator, it waits for Backup
	go operator.Run(p.Context(), bill, jobs.RunOptions{Tick: p.midnight})
	time.Sleep(200 * time.Millisecond)
	return p.server.Backup()
}

// In each story, a requested run begins between 2m1s and 2m7s, and the store then goes back.
func TestRequestedRunIsNotRepeatedAfterALoss(t *testing.T) {
	const briefly, endsTerms = "2m9s", "2m50s"
	for name, row := range map[string]struct {
		takes      time.Duration
		keepsStart bool
		until      string // the end of the outage
	}{
		"the start is lost":                   {takes: 2 * time.Minute, until: briefly},
		"the start and the term are lost":     {takes: 2 * time.Minute, until: endsTerms},
		"the run ends in the outage":          {takes: 10 * time.Second, until: endsTerms},
		"the start and the result are lost":   {until: briefly},
		"the start, result and term are lost": {until: endsTerms},
		"the result is lost":                  {takes: 2 * time.Second, keepsStart: true, until: briefly},
		"the result and the term are lost":    {takes: 2 * time.Second, keepsStart: true, until: endsTerms},
	} {
		for _, mode := range []string{"spread", "failover"} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				simulate(t, func(c *cluster) {
					p := &play{cluster: c, line: entry{name: "bill", times: "0 3 * * *", takes: row.takes}, failover: mode == "failover"}
					attempts := func() int {
						p.mu.Lock()
						defer p.mu.Unlock()
						return len(p.transcript)
					}
					a := p.join("a")
					data := p.request("2m1s")
					if attempts() != 0 {
						c.Fatal("the run has begun before the backup")
					}
					for attempts() == 0 {
						time.Sleep(100 * time.Millisecond)
					}
					if row.keepsStart {
						data = c.server.Backup()
					}
					c.outage("2m8.5s", row.until, data)
					c.until("10m")
					p.join("b")
					a.terminate()
					c.until("20m")
					if attempts() != 1 {
						c.Errorf("got the runs %q, want one", p.transcript)
					}
					isCancelled := mode == "spread" && row.until == endsTerms && row.takes > 2*time.Second
					if j := p.job(); !isCancelled && j.State != jobs.OK {
						c.Errorf("got %+v, want the state ok", j)
					}
				})
			})
		}
	}
}
