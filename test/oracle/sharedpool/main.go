// Sharedpool takes locks over postgres.New, and prints their number per second. Package oracle builds
// it against two commits.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/postgres"
)

func main() {
	url := flag.String("store", "", "the URL of the database")
	callers := flag.Int("callers", 1, "the number of goroutines, each with its own name")
	once := flag.Bool("once", false, "complete keys of Once instead")
	flag.Parse()
	if err := run(context.Background(), *url, *callers, *once); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url string, callers int, once bool) error {
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	defer pool.Close()
	store, err := postgres.New(ctx, pool, postgres.Options{})
	if err != nil {
		return err
	}
	defer store.Close()
	client, err := simba.Open(ctx, store)
	if err != nil {
		return err
	}
	defer client.Close(ctx)

	const warmUp, measured = 2 * time.Second, 2 * time.Second
	var count atomic.Int64
	began := time.Now().Add(warmUp)
	work := func(context.Context, *simba.Term) error {
		if since := time.Since(began); since > 0 && since <= measured {
			count.Add(1)
		}
		return nil
	}
	var group errgroup.Group
	for i := range callers {
		group.Go(func() (err error) {
			for err == nil && time.Since(began) < measured {
				if once {
					key := fmt.Sprint(i, "-", time.Now().UnixNano())
					_, err = client.OnceWith(ctx, "keys", key, simba.OnceOptions{Keep: time.Hour}, work)
				} else {
					err = client.WithLock(ctx, fmt.Sprint("name-", i), work)
				}
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	fmt.Print(float64(count.Load()) / measured.Seconds())
	return nil
}
