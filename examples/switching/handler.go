package switching

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"net/http"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/fence/fencesql"
)

// bank has the request handler of docs/locks.md, which replaces settleWithAdvisoryLock.
type bank struct {
	client *simba.Client
	db     *sql.DB
	guard  fencesql.Table
	settle func(ctx context.Context, tx *sql.Tx, account string) error
}

func (b *bank) handleSettle(w http.ResponseWriter, r *http.Request) {
	account := r.PathValue("account")
	ctx := simba.WaitAtMost(r.Context(), 2*time.Second)
	err := b.client.WithLock(ctx, simba.NameFor("account-"+account), func(ctx context.Context, t *simba.Term) error {
		return b.guard.Do(ctx, b.db, t.Name(), t.Token(), func(tx *sql.Tx) error { return b.settle(ctx, tx, account) })
	})
	writeError(w, err)
}

func writeError(w http.ResponseWriter, err error) {
	switch {
	case errors.Is(err, simba.ErrNotAcquired), errors.Is(err, simba.ErrClosed), errors.Is(err, context.Canceled):
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	case err != nil:
		log.Print(err)
		http.Error(w, "internal error", http.StatusInternalServerError)
	}
}
