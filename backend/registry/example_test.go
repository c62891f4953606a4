package registry_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/sqlite"
)

func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// A service takes the URL from its configuration, and imports the stores that it may name.
	store, err := registry.Open(ctx, "sqlite:"+filepath.Join(dir, "leases.db"))
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	client, err := simba.Open(ctx, store)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	fmt.Println(client.Snapshot().Store)

	_, err = registry.Open(ctx, "redis://localhost")
	fmt.Println(err)
	// Output:
	// sqlite
	// simba: this program does not support the scheme "redis"; add import _ "github.com/simba-go/simba/backend/redis"
}
