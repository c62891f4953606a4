package postgres_test

import (
	"context"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/simba-go/simba/backend/postgres"
)

func ExampleOpen() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	store, err := postgres.Open(ctx, "postgres://app:password@db.example/app")
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close() // after closing the clients that use it
}

// New takes the configuration of the program's own pool. This program also has its own schema.
func ExampleNew() {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	pool, err := pgxpool.New(ctx, "postgres://app:password@db.example/app")
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close() // after closing the store
	store, err := postgres.New(ctx, pool, postgres.Options{Schema: "orders"})
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
}

// A program can create its tables when it starts. Several processes may do so at the same time.
func ExampleMigrate() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	pool, err := pgxpool.New(ctx, "postgres://admin:password@db.example/app")
	if err != nil {
		log.Fatal(err)
	}
	defer pool.Close()
	if err := postgres.Migrate(ctx, pool, postgres.Options{Schema: "orders"}); err != nil {
		log.Fatal(err)
	}
}

func ExampleScript() {
	script, err := postgres.Script(postgres.Options{Schema: "orders"})
	if err != nil {
		log.Fatal(err)
	}
	first, _, _ := strings.Cut(script, "\n\n")
	begin, _, _ := strings.Cut(first, "--")
	fmt.Print(begin)
	// Output:
	// BEGIN;
	// CREATE SCHEMA "orders";
}

// The URL leads to a pooler, so simba_direct names the server itself, for the connection that receives notifications.
func ExampleParseURL() {
	config, options, err := postgres.ParseURL(
		"postgres://app@pooler.example:6432/app?simba_schema=orders&simba_direct=postgres%3A%2F%2Fapp%40db.example%2Fapp")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(config.ConnConfig.Host, options.Schema, options.Direct)
	// Output: pooler.example orders postgres://app@db.example/app
}
