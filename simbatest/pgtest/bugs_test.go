package pgtest_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"pgregory.net/rapid"

	"github.com/simba-go/simba/internal/testkit/testtier"
	"github.com/simba-go/simba/simbatest"
)

var tables = flag.Int("tables", 0, "add this number of tables to the schema of TestWholeCheck")

func (s service) check(isBug bool) func(*testing.T) {
	return func(t *testing.T) {
		schema, err := guard.Schema()
		if err != nil {
			t.Fatal(err)
		}
		schema = shopSchema + schema
		for i := range *tables {
			schema += fmt.Sprintf("; CREATE TABLE other_%d (id serial PRIMARY KEY, key text REFERENCES tickets (key))", i)
		}
		server, url := newServerWithURL(t, schema)
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			return simbatest.Spec{
				Start: func(ctx context.Context, p *simbatest.Process) error {
					ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
					defer cancel()
					_ = s.request(shop{p.Client, p.Name(), db.Pool(p), db.DB(p), db.Dialer(p), url, isBug}, ctx) // the buyer gets the error
					return nil
				},
				Always: db.NoRows(s.broken),
			}
		})
	}
}

func (s service) test(t *testing.T) {
	t.Run("bug", func(t *testing.T) {
		for seed := 1; seed <= max(*seeds, 1); seed++ {
			output := wantFailure(t, seed, s.check(true), cmp.Or(s.advice, "Always is violated: "+s.broken))
			if strings.Contains(output, "did not repeat") {
				t.Error(output)
			}
		}
	})
	t.Run("correct", func(t *testing.T) {
		if *seeds == 0 {
			wantPass(t, 1, s.check(false), "-brief")
			return
		}
		for seed := 1; seed <= 3; seed++ {
			wantPass(t, seed, s.check(false))
		}
	})
}

func TestMissingFence(t *testing.T) {
	testtier.Core(t)
	testtier.Race(t)
	services["no fence"].test(t)
}

func TestOtherBugs(t *testing.T) {
	for name, s := range services {
		if name != "no fence" {
			t.Run(name, s.test)
		}
	}
}

// Its time is that of a small check that passes.
func TestWholeCheck(t *testing.T) { services["no fence"].check(false)(t) }

func TestStoryShowsStatementsAndWaits(t *testing.T) {
	check := func(t *testing.T) {
		checkWork(t, newServer(t, shopSchema), func(ctx context.Context, _ *simbatest.Process, pool *pgxpool.Pool) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { // it sells no ticket
				defer time.Sleep(time.Second)
				return errOf(tx.Exec(ctx, "UPDATE concerts SET counted = counted + $1 RETURNING counted", 7))
			})
		})
	}
	story := regexp.MustCompile(`(?s)the smallest failing case.*Replay`)
	tell := func() string {
		return story.FindString(wantFailure(t, 1, check, "begin -> BEGIN", "RETURNING counted -> UPDATE 1: (7), for (7)",
			"RETURNING counted -> waits for ", "UPDATE 1: (14), for (7) (after its wait)"))
	}
	if first, second := tell(), tell(); first != second {
		t.Errorf("one seed has two stories:\n%s\n%s", first, second)
	}
}

// Each case prints the rows after each effect, with the time.
func TestSeedDecidesAllCases(t *testing.T) {
	t.Setenv("SIMBATEST_DATE", "2031-05-06")
	check := func(t *testing.T) {
		server := newServer(t, shopSchema)
		simbatest.Check(t, func(t *rapid.T) simbatest.Spec {
			db := server.Reset(t)
			orders := db.NoRows("SELECT * FROM orders")
			return simbatest.Spec{
				Start: func(ctx context.Context, p *simbatest.Process) error {
					return shop{Client: p.Client, pool: db.Pool(p)}.consumeQueue(ctx)
				},
				Always: func() error {
					fmt.Println("seen", time.Now().UnixNano(), orders())
					return nil
				},
			}
		})
	}
	history := func() []string {
		return regexp.MustCompile(`seen .*`).FindAllString(wantPass(t, 1, check, "-brief"), -1)
	}
	if first, second := history(), history(); len(first) < 100 || !slices.Equal(first, second) {
		t.Errorf("one seed has two histories, of %d and %d effects", len(first), len(second))
	}
}
