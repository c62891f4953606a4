package notestore

import (
	"fmt"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job/notecall"
)

// This file has the rules for a note with [NoteConfig.SoleWriter].
//
// A schedule writes a tick, and a handover takes it back before the answer has come. There is time
// for one call. As a compare-and-swap, that call would have the version of the first, and lose if it
// arrived second. So each update gets a greater version than the one before, confirmed or not, and
// the order of arrival does not matter (ADR 14). A retry keeps its version.

// Saw tells a sole writer of a version that its actor has read in a different way.
func (n *Note) Saw(version uint64) { n.newest = max(n.newest, version) }

// checkOwn fails the update if the store has kept a different note than the one that was sent. No
// other client can write under this term, so an operator has changed the note by hand. The result
// has that text, and the retry a greater version. If the note has the greatest version, each retry
// fails until the operator corrects it.
func (n *Note) checkOwn(ctx actor.Context, shown backend.Note) {
	if shown.Version >= notecall.MaxVersion {
		n.fail(ctx, Result{Err: fmt.Errorf("simba: the store has the note %.64q with version %d: want a version below %d; "+
			"delete the note, or set its version to 1", shown.Text, shown.Version, uint64(notecall.MaxVersion))})
		return
	}
	n.Saw(shown.Version)
	if n.sent.Version == 0 || shown == n.sent {
		n.accept(ctx, shown)
		return
	}
	n.newest++
	err := fmt.Errorf("simba: the store has the note %.64q with version %d instead of %q with version %d",
		shown.Text, shown.Version, n.sent.Text, n.sent.Version)
	n.fail(ctx, Result{Text: shown.Text, Version: shown.Version, Err: err})
}
