package eventlog

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/observe"
)

func TestLogNamesEachUnreadableRecordWithinALimit(t *testing.T) {
	var out strings.Builder
	log, now := newEventLog(slog.New(slog.NewTextHandler(&out, nil)), func() {}), time.Unix(7, 0)
	sink := func(e observe.Event) { log.receive(observe.Record{Time: now, Event: e}) }
	for _, step := range []struct {
		after          time.Duration
		records, lines int
	}{
		{0, 3, 3},
		{time.Minute, 3, 0},
		{0, 1000, 97 + 1},
		{time.Minute, 1000, 1},
		{time.Hour, 3, 3},
	} {
		out.Reset()
		now = now.Add(step.after)
		for i := range step.records {
			job.WarnUnreadable(sink, fmt.Sprint("job-", i))
		}
		if got := strings.Count(out.String(), "record job-"); got != step.lines {
			t.Errorf("%+v: got %d lines", step, got)
		}
	}
	sink(observe.StoreWarning{Cause: "data", Text: "restored"})
	if !strings.Contains(out.String(), "restored") {
		t.Error("the records have suppressed a warning of the store")
	}
}

func TestUnreadableRecordDoesNotReplaceTheWarningOfALoss(t *testing.T) {
	var hub Hub
	hub.keepWarning(observe.StoreWarning{Cause: "data", Text: "restored"})
	job.WarnUnreadable(func(e observe.Event) { hub.keepWarning(e.(observe.StoreWarning)) }, "report")
	if got := hub.StoreWarnings(); len(got) != 2 || got[0].Text != "restored" {
		t.Errorf("got the warnings %v, want that of the loss and that of the record", got)
	}
}
