package doctor

import (
	"context"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// checkCopy looks for the mark of an unfinished copy. checkRights reports a failure to read notes.
func (e *examination) checkCopy(ctx context.Context) {
	notes, ok := e.driver.(backend.ExtendedNoteStore)
	if !ok {
		return
	}
	mark, err := notes.ReadNotes(ctx, []string{job.CopyName})
	if err == nil && len(mark) == 1 && mark[0].Note.Text != "" {
		e.report.Add(backend.Finding{
			Check: "copy", Status: backend.Problem,
			Text: "the store is incomplete, because a copy to it has not finished: finished work can run again",
			Advice: "repeat that copy before you start the service, or accept the loss with: " +
				"simba jobs forget " + job.CopyName + " --store THIS_STORE",
		})
	}
}

// RaisedTokensRisk says what can happen while tokens are ahead of the clock. They then only count.
const RaisedTokensRisk = "a failover that loses commits repeats tokens, so a fenced resource can accept " +
	"a former leader and refuse the next ones; only synchronous replication prevents that"

// raisedTokensAdvice returns the second explanation for tokens that are ahead of the clock, or "".
func (e *examination) raisedTokensAdvice(until time.Time) string {
	if _, ok := e.driver.(backend.TokenRaiser); !ok {
		return ""
	}
	return "; after simba copy --raise-tokens, only the tokens are ahead, and this ends by itself at " +
		until.Format("2006-01-02 15:04:05 MST") + "; until then, checking tokens is not enough: " + RaisedTokensRisk
}
