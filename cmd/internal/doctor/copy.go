package doctor

import (
	"context"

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

// raisedTokensAdvice returns the second explanation for tokens that are ahead of the clock, or "".
func (e *examination) raisedTokensAdvice() string {
	if _, ok := e.driver.(backend.TokenRaiser); !ok {
		return ""
	}
	return "; after simba copy --raise-tokens, only the tokens are ahead, and this ends by itself"
}
