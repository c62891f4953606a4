// Once settles a billing batch in one process, however many replicas you start in the same folder.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
)

func main() {
	if err := run(context.Background(), "2027-01"); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, batch string) error {
	client, err := simba.Connect(ctx, "sqlite:leases.db") // or PostgreSQL, Redis, Kubernetes, ...
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	// One replica settles the batch. The others wait, and take over if it fails or dies.
	keep := simba.OnceOptions{Keep: 365 * 24 * time.Hour}
	_, err = client.OnceWith(ctx, "billing", batch, keep, func(ctx context.Context, t *simba.Term) error {
		fmt.Println("settling batch", batch)
		return nil
	})
	return err
}
