package summary

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/testkit/notestage"
	"github.com/simba-go/simba/internal/testkit/transcript"
)

func TestSummarizerTranscripts(t *testing.T) {
	notestage.Play(t, "summarizer.txt", func(s *notestage.Stage) func(verb, arg string) { return summarizerStage{s}.do })
}

// summarizerStage has the summary of "job".
type summarizerStage struct{ *notestage.Stage }

func (s summarizerStage) do(verb, arg string) {
	switch verb {
	case "start-summarizer":
		s.Start(NewSummarizer(SummarizerConfig{Env: s.Env, Wall: s.Wall, Events: s.Event}))
	case "success": // its time
		s.Root.Tell(job.Summary{Name: "job", Success: int64(transcript.Number(s.T, arg))})
	case "failure": // its time, and its error
		at, text, _ := strings.Cut(arg, " ")
		s.Root.Tell(job.Summary{Name: "job", Failure: int64(transcript.Number(s.T, at)), Error: text})
	case "flush":
		s.Ask(Flush{})
	default:
		s.Stage.Do(verb, arg)
	}
}

func TestManyLargeSummariesAreWrittenAFewAtATime(t *testing.T) {
	const names = maxSummaryWrites + 8
	s := summarizerStage{notestage.NewStage(t)}
	play := s.Player(s.do)
	play("start-summarizer; stall put")
	for i := range names {
		s.Root.Tell(job.Summary{Name: fmt.Sprint(i), Failure: 1, Error: strings.Repeat("é", backend.MaxNote)})
	}
	play("wait 1s")
	if n := s.Stalled("put"); n != 32 {
		t.Errorf("%d writes are under way, want 32", n)
	}
	play("resume put")
	for i := range names {
		text := s.Notes[job.SummaryName(fmt.Sprint(i))].Text
		if got, ok := job.ParseSummary(text); !ok || len(text) > backend.MaxNote || len(got.Error) < backend.MaxNote/2 {
			t.Fatalf("summary %d is %s", i, text)
		}
	}
}
