package simba

import (
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/internal/access"
	"github.com/simba-go/simba/internal/eventlog"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/taskresult"
	"github.com/simba-go/simba/observe"
)

// Package schedule/jobs works with a client through these parts, which are not exported.
func init() {
	access.Client = func(client any) access.Parts {
		c := client.(*Client)
		return access.Parts{
			Env: c.jobEnv(), Store: c.store, System: c.system, Label: c.label, Closed: c.closed,
			ScheduleEvents: c.events.Sink(observe.Record{Kind: observe.KindSchedule}),
			ShowSchedules:  c.otherSchedules.Store,
		}
	}
}

// startOperatorActors starts the actors through which operators see and control the jobs of a
// client. They are idle until it leads something or runs a key.
func (c *Client) startOperatorActors() {
	env := c.jobEnv()
	summaries := job.SummarizerConfig{Env: env, Wall: wallNanos, Events: c.events.Sink(eventlog.AboutClient)}
	c.summarizer = c.system.Spawn("summarizer", job.NewSummarizer(summaries))
	env.Sink = summaries.Events
	c.listener = c.system.Spawn("listener", job.NewListener(env))
}

// jobEnv returns the parts of the client that the actors of package job use.
func (c *Client) jobEnv() job.Env {
	return job.Env{
		Session: c.session, Store: c.notes, Paced: true,
		Timeout: c.params.RenewInterval, MinBackoff: c.params.MinBackoff, Sink: observe.Discard,
	}
}

func wallNanos() int64 { return time.Now().UnixNano() }

func (c *Client) forResults() taskresult.Client {
	return taskresult.Client{Label: c.label, RenewInterval: c.params.RenewInterval, Tell: c.tellSummarizer}
}

// tellSummarizer passes a result on, if the store can show it to operators.
func (c *Client) tellSummarizer(result actor.Message) {
	if c.view.Load().ExtendedNotes {
		c.summarized.Store(true)
		c.summarizer.Tell(result)
	}
}
