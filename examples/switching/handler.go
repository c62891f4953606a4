package switching

import (
	"context"
	"database/sql"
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
	wait, cancel := context.WithTimeout(r.Context(), 2*time.Second)
	defer cancel()
	lock, err := b.client.Lock(wait, simba.NameFor("account-"+account))
	if err != nil {
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	}
	defer lock.Release(wait) // works even after the deadline

	ctx, stop := context.WithCancel(lock.Context())
	defer stop()
	context.AfterFunc(r.Context(), stop) // the work ends with the request too
	err = b.guard.Do(ctx, b.db, lock.Name(), lock.Token(), func(tx *sql.Tx) error {
		return b.settle(ctx, tx, account)
	})
	if err != nil {
		log.Print(err)
		http.Error(w, "internal error", http.StatusInternalServerError)
	}
}
