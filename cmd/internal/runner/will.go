package runner

import (
	"encoding/json"

	"github.com/simba-go/simba"
)

// A Will tells the guard of CMD which session to close if simba dies (ADR 57). It travels through the
// guard's socket, because the URL may hold a password.
//
// The guard closes the session only if three facts hold: it has a new parent, it is a subreaper
// without children, and a count that all guards of that simba share is zero. A killed guard or a
// surviving process keeps the count above zero.
type Will struct {
	URL          []byte // a path need not be UTF-8
	PasswordFile []byte // its password replaces that in URL; may be empty
	Session      string // of the dead process
}

// Will returns the will for a run of CMD during t, or nil if the lease must expire.
func (r *Runner) Will(t *simba.Term) []byte {
	if r.StoreURL == "" {
		return nil
	}
	text, _ := json.Marshal(Will{[]byte(r.StoreURL), []byte(r.PasswordFile.Path()), t.Session()}) // cannot fail for these types
	return text
}
