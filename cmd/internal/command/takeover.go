package command

import (
	"context"
	"encoding/json"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/startup/passwordfile"
)

// closeDeadSession runs in the guard, when simba and all processes of its CMDs are gone. After any
// error the session expires, and the guard has no log to report it to.
func closeDeadSession(text []byte) {
	var w runner.Will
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
