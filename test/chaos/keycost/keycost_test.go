// Package keycost_test measures what a kept key costs in the SQL stores, with and without a backup:
//
//	go test ./keycost -bench . -benchtime 20000x
//
// For any other store, read the server's own figures before and after this command:
//
//	go test ./keycost -bench URL -benchtime 20000x -url redis://localhost:6379
//
// The table in test/bench/README.md uses -bench URL -url URL for the stores without SQL. That needs a
// migrated store, in which the keys stay for three days. For Redis, its memory is used_memory. For
// the other servers, it is the heap after a garbage collection, and for etcd, ZooKeeper and
// Kubernetes after a restart.
package keycost_test

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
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
	"github.com/simba-go/simba/internal/testkit/servers"
)

// subject is an empty store, and a separate connection to its database.
type subject struct {
	url string
	db  *sql.DB
	// counters returns totals by their units. Reading them may change the database.
	counters func() map[string]float64
	// pages returns the number of pages that the server has read from its cache or the disk.
	pages func() float64
	// snapshot is a query that begins the snapshot of a transaction.
	snapshot string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func connect(b *testing.B, driver, source string) *sql.DB {
	db := must(sql.Open(driver, source))
	b.Cleanup(func() { db.Close() })
	return db
}

func number(db *sql.DB, query string) (n float64) {
	err := db.QueryRow(query).Scan(&n)
	return must(n, err)
}

func start(b *testing.B, start func(...string) (*servers.Server, error), args ...string) *servers.Server {
	server := servers.Share(start, args...).For(b)
	b.Cleanup(func() { server.Stop() })
	return server
}

func newPostgres(b *testing.B) subject {
	server := start(b, servers.Postgres, "-c", "shared_preload_libraries=pg_stat_statements")
	db := connect(b, "pgx", server.URL)
	must(db.Exec("CREATE EXTENSION pg_stat_statements; CREATE EXTENSION pg_buffercache"))
	counters := func() map[string]float64 {
		return map[string]float64{
			"disk-B": number(db, `SELECT sum(pg_total_relation_size(oid)) FROM pg_class
				WHERE relkind = 'r' AND relnamespace = 'simba'::regnamespace`),
			"log-B": number(db, "SELECT pg_current_wal_lsn() - '0/0'"),
			"cache-B": number(db, `SELECT count(*) * 8192 FROM pg_buffercache b JOIN pg_class c
				ON b.relfilenode = pg_relation_filenode(c.oid) WHERE c.relnamespace = 'simba'::regnamespace`),
		}
	}
	pages := func() float64 {
		return number(db, "SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements")
	}
	return subject{server.URL, db, counters, pages, "SELECT count(*) FROM pg_class"}
}

func newMySQL(b *testing.B) subject {
	server := start(b, servers.MariaDBOrMySQL, "--log-bin=binlog", "--binlog-format=ROW", "--server-id=1")
	db := connect(b, "mysql", server.URL)
	status := func(name string) (n float64) {
		err := db.QueryRow("SHOW GLOBAL STATUS LIKE '"+name+"'").Scan(&name, &n)
		return must(n, err)
	}
	redo := "Innodb_lsn_current"
	if servers.MySQLChosen() {
		redo = "Innodb_redo_log_current_lsn"
	}
	counters := func() map[string]float64 {
		must(db.Exec("ANALYZE TABLE simba_timed_note, simba_lease"))
		return map[string]float64{
			"disk-B": number(db, `SELECT SUM(stat_value) * @@innodb_page_size FROM mysql.innodb_index_stats
				WHERE database_name = DATABASE() AND stat_name = 'size'`),
			"cache-B": number(db, `SELECT COUNT(*) * @@innodb_page_size FROM information_schema.innodb_buffer_page
				WHERE table_name LIKE '%simba\_%'`),
			"log-B": status(redo), "binlog-B": fileSizes(server.Path("data/binlog.0*")),
		}
	}
	pages := func() float64 { return status("Innodb_buffer_pool_read_requests") }
	return subject{servers.StoreURL(server.URL), db, counters, pages, "SELECT count(*) FROM simba_version"}
}

func newSQLite(b *testing.B) subject {
	path := filepath.Join(b.TempDir(), "simba.db")
	db := connect(b, "sqlite", path)
	counters := func() map[string]float64 {
		return map[string]float64{
			"disk-B": number(db, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"),
			"log-B":  fileSizes(path + "-wal"), // it is reused, unless there is a backup
		}
	}
	return subject{"sqlite:" + path, db, counters, func() float64 { return 0 }, "SELECT count(*) FROM sessions"}
}

func fileSizes(pattern string) (sum float64) {
	for _, path := range must(filepath.Glob(pattern)) {
		sum += float64(must(os.Stat(path)).Size())
	}
	return sum
}

func heapSize() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// keyCompleter returns a function that completes a new key of 32 random characters.
func keyCompleter(b *testing.B, url string) func() {
	ctx := b.Context()
	store := must(registry.Open(ctx, url))
	b.Cleanup(func() { store.Close() })
	client := must(simba.Open(ctx, store))
	b.Cleanup(func() { client.Close(context.Background()) })
	return func() {
		key := fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64())
		must(client.OnceWith(ctx, "payments", key, simba.OnceOptions{Keep: 72 * time.Hour},
			func(context.Context, *simba.Term) error { return nil }))
	}
}

// measure completes b.N keys, one after the other. It also reports the
// time and the pages of the first and the last tenth, which differ if the cost grows.
func measure(b *testing.B, s subject, backup bool) {
	ctx := b.Context()
	must(registry.Migrate(ctx, s.url, backend.MigrateOptions{New: true}))
	complete := keyCompleter(b, s.url)
	complete()
	if backup {
		tx := must(s.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelRepeatableRead, ReadOnly: true}))
		defer tx.Rollback()
		must(0, tx.QueryRow(s.snapshot).Scan(new(int)))
	}
	tenth := max(b.N/10, 1)
	first, heap := s.counters(), heapSize()
	for part := range 10 {
		before, began := s.pages(), time.Now()
		for range tenth {
			complete()
		}
		if name := map[int]string{0: "first", 9: "last"}[part]; name != "" {
			b.ReportMetric(float64(time.Since(began).Microseconds())/float64(tenth), name+"-µs/key")
			b.ReportMetric((s.pages()-before)/float64(tenth), name+"-pages/key")
		}
	}
	for unit, total := range s.counters() {
		if strings.HasSuffix(unit, "-B") {
			b.ReportMetric((total-first[unit])/float64(10*tenth), unit+"/key")
		}
	}
	b.ReportMetric((heapSize()-heap)/float64(10*tenth), "heap-B/key")
	b.ReportMetric(0, "ns/op") // it would include the start of the server
}

func benchmark(b *testing.B, newSubject func(*testing.B) subject) {
	b.Run("usual", func(b *testing.B) { measure(b, newSubject(b), false) })
	b.Run("backup", func(b *testing.B) { measure(b, newSubject(b), true) })
}

func BenchmarkPostgres(b *testing.B) { benchmark(b, newPostgres) }
func BenchmarkMySQL(b *testing.B)    { benchmark(b, newMySQL) }
func BenchmarkSQLite(b *testing.B)   { benchmark(b, newSQLite) }

var storeURL = flag.String("url", "", "a migrated store for BenchmarkURL")

func BenchmarkURL(b *testing.B) {
	if *storeURL == "" {
		b.Skip("needs -url")
	}
	complete := keyCompleter(b, *storeURL)
	b.SetParallelism(16)
	b.RunParallel(func(keys *testing.PB) {
		for keys.Next() {
			complete()
		}
	})
}
