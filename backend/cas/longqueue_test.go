package cas_test

import (
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// Each holder of a semaphore waits for its name. One without a place would let a plain lock pass.
func TestQueueHasRoomForAllHoldersOfASemaphore(t *testing.T) {
	ctx, store := t.Context(), cas.New(cas.NewMemory())
	defer store.Close()
	if err := store.MigrateNew(ctx); err != nil {
		t.Fatal(err)
	}
	for i := range 500 {
		grant, err := store.Open(ctx, time.Minute, "")
		if err != nil {
			t.Fatal(err)
		}
		out, err := store.Acquire(ctx, grant.Session, []string{"x"}, backend.EachOrQueue)
		if err != nil || !out[0].Won && !out[0].Queued {
			t.Fatalf("session %d gets %+v, %v", i, out, err)
		}
	}
}
