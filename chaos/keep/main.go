// Command keep completes keys of Once on a store, to measure what a kept key costs there. Read the
// server's own figures before and after it, and divide the difference by the number of keys.
//
//	go run ./keep -keys 20000 redis://localhost:6379
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/etcd"
	_ "github.com/simba-go/simba/backend/kubernetes"
	_ "github.com/simba-go/simba/backend/mysql"
	_ "github.com/simba-go/simba/backend/nats"
	_ "github.com/simba-go/simba/backend/postgres"
	_ "github.com/simba-go/simba/backend/redis"
	"github.com/simba-go/simba/backend/registry"
	_ "github.com/simba-go/simba/backend/s3"
	_ "github.com/simba-go/simba/backend/sqlite"
	_ "github.com/simba-go/simba/backend/zookeeper"
)

func main() {
	keys := flag.Int("keys", 10_000, "the number of new keys")
	callers := flag.Int("callers", 32, "how many keys run at a time")
	flag.Parse()
	if flag.NArg() != 1 || *keys < 1 || *callers < 1 {
		fmt.Fprintln(os.Stderr, "usage: keep [-keys N] [-callers N] URL")
		os.Exit(2)
	}
	if err := run(context.Background(), flag.Arg(0), *keys, *callers); err != nil {
		fmt.Fprintln(os.Stderr, "keep:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, url string, keys, callers int) error {
	store, err := registry.Open(ctx, url)
	if err != nil {
		return err
	}
	defer store.Close()
	client, err := simba.Open(ctx, store, simba.WithLabel("web-7d9c6b5f4-x2k8q/1"))
	if err != nil {
		return err
	}
	began := time.Now()
	calls, callCtx := errgroup.WithContext(ctx)
	calls.SetLimit(callers)
	for i := 0; i < keys && callCtx.Err() == nil; i++ {
		calls.Go(func() error {
			key := fmt.Sprint(began.UnixNano(), "-", i)
			_, err := client.OnceWith(callCtx, "payments", key, simba.OnceOptions{Keep: 24 * time.Hour},
				func(context.Context, *simba.Term) error { return nil })
			return err
		})
	}
	if err := errors.Join(calls.Wait(), client.Close(ctx)); err != nil {
		return err
	}
	fmt.Printf("kept %d keys in %v\n", keys, time.Since(began).Round(time.Millisecond))
	return nil
}
