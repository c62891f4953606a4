package purge

import (
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/schedule"
)

func TestWhatKeepsTheNotesOfAJob(t *testing.T) {
	const marked = `{"set":"shop","retired":5}`
	r := rules{set: "shop", now: 5 + schedule.Moment(Retention)}
	for name, c := range map[string]struct{ own, checkpoint, control, runs string }{
		"nothing":                  {own: "tick 5", runs: marked},
		"no mark":                  {runs: `{"set":"shop"}`},
		"a later mark":             {runs: `{"set":"shop","retired":6}`},
		"a later result":           {runs: `{"set":"shop","retired":5,"success":6}`},
		"a later failure":          {runs: `{"set":"shop","retired":5,"failure":6}`},
		"a later end of a delay":   {runs: `{"set":"shop","retired":5,"delay":6}`},
		"a tick of unknown times":  {runs: `{"set":"shop","retired":5,"next":9000000000000000}`},
		"a different job's record": {runs: `{"set":"shop","retired":5,"name":"shop.b"}`},
		"a later tick":             {own: "tick 6", runs: marked},
		"a different set":          {runs: `{"set":"shop.eu","retired":5}`},
		"no set":                   {runs: `{"retired":5}`},
		"a run without a result":   {runs: `{"set":"shop","retired":5,"runners":[{"process":1}]}`},
		"an open request":          {control: `{"runs":[{"id":1,"state":"accepted"}]}`, runs: marked},
		"the checkpoint of a line": {own: "checkpoint NDE=", runs: marked},
		"an unreadable tick":       {own: "?", runs: marked},
		"an unreadable checkpoint": {checkpoint: "?", runs: marked},
		"an unreadable control":    {control: "?", runs: marked},
		"an unreadable record":     {runs: "?"},
	} {
		var notes []backend.NoteEntry
		for i, text := range []string{c.own, c.checkpoint, c.control, "", c.runs} {
			notes = append(notes, backend.NoteEntry{Name: leasesOf("shop.eu.a")[i], Note: backend.Note{Version: 1, Text: text}})
		}
		if writes := r.deletions(notes); (len(writes) > 0) != (name == "nothing") {
			t.Errorf("%s: got %d deletions", name, len(writes))
		} else if len(writes) > 0 && writes[len(writes)-1].Lease.Name != job.RunsName("shop.eu.a") {
			t.Errorf("%s: the run record is not the last of %+v", name, writes)
		}
	}
}

func TestRenewalLeavesARecentMark(t *testing.T) {
	r := rules{set: "shop", now: 4 + schedule.Moment(renewalAge)}
	runs := backend.NoteEntry{Name: job.RunsName("shop.a"), Note: backend.Note{Version: 1, Text: `{"set":"shop","retired":5}`}}
	if writes := r.renewal([]backend.NoteEntry{runs}); writes != nil {
		t.Errorf("got the writes %+v", writes)
	}
}
