package cas_test

import (
	"context"
	"fmt"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

// A program gives the store to simba.Open. This example calls the driver itself.
func ExampleNew() {
	store := cas.New(cas.NewMemory())
	defer store.Close()
	ctx := context.Background()
	if err := store.MigrateNew(ctx); err != nil { // no process has used this store before
		fmt.Println(err)
		return
	}
	grant, err := store.Open(ctx, 15*time.Second, "host-1")
	if err != nil {
		fmt.Println(err)
		return
	}
	outcomes, err := store.Acquire(ctx, grant.Session, []string{"reports"}, backend.Each)
	fmt.Println(outcomes[0].Name, outcomes[0].Won, err)
	// Output: reports true <nil>
}

func ExampleKVOf() {
	store := cas.New(cas.NewMemory())
	defer store.Close()
	fmt.Printf("%T\n", cas.KVOf(store))
	// Output: *cas.Memory
}
