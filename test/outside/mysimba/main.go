// Command mysimba is the command simba with a custom store.
package main

import (
	"context"

	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/cmd/simbacmd"
)

func open(ctx context.Context, url string) (registry.Store, error) {
	// Connect your store to url instead. If it can lose data, remove the call of MigrateNew.
	store := cas.New(cas.NewMemory())
	return store, store.MigrateNew(ctx)
}

func main() {
	registry.Register(registry.Scheme{Names: []string{"mystore"}, Usage: "mystore:", Open: open})
	simbacmd.Main()
}
