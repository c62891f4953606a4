package command

import (
	"context"
	"encoding/json"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/passwordfile"
)

// A will tells the guard of CMD which session to close if simba dies (ADR 57). It travels through the
// guard's socket, because the URL may hold a password.
type will struct {
	URL          []byte // a path need not be UTF-8
	PasswordFile []byte // its password replaces that in URL; may be empty
	Session      string
}

// will returns the will for a run of CMD during t, or nil if the lease must expire.
func (r *cmdRunner) will(t *simba.Term) []byte {
	if r.store.URL == "" {
		return nil
	}
	text, _ := json.Marshal(will{[]byte(r.store.URL), []byte(r.store.PasswordFile.Path()), t.Session()}) // cannot fail for these types
	return text
}

// closeDeadSession runs in the guard, when simba and all processes of its CMDs are gone. After any
// error the session expires, and the guard has no log to report it to.
func closeDeadSession(text []byte) {
	var w will
	if json.Unmarshal(text, &w) != nil {
		return
	}
	l, err := stores.Parse(string(w.URL))
	if err != nil {
		return
	}
	l.PasswordFile, _ = passwordfile.Open(string(w.PasswordFile)) // without it, the URL counts
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	store, err := l.OpenExisting(ctx)
	if err != nil {
		return
	}
	defer store.Close()
	if driver, ok := store.(backend.Driver); ok {
		_ = driver.CloseSession(ctx, w.Session)
	}
}
