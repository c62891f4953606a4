// Customers sends each customer a report, at the times in a SQL table. Start several replicas in the
// same folder, and change the table while they run:
//
//	sqlite3 customers.db "INSERT INTO report VALUES ('initech', '@every 3s', 'UTC')"
package main

import (
	"context"
	"database/sql"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"
	_ "time/tzdata"

	_ "modernc.org/sqlite"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/backend/sqlite"
)

const schema = `CREATE TABLE IF NOT EXISTS report AS
	SELECT 'acme' AS customer, '@every 2s' AS cron, 'UTC' AS zone
	UNION SELECT 'globex', '0 8 * * MON', 'Europe/Berlin'`

func main() {
	reload := flag.Duration("reload", 5*time.Second, "how often to read the table")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, func() { signal.Reset(os.Interrupt) }) // a second Ctrl-C does not wait for running work
	if err := run(ctx, *reload); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, reload time.Duration) error {
	db, err := sql.Open("sqlite", "customers.db?_pragma=busy_timeout(60000)")
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := db.ExecContext(ctx, schema); err != nil {
		return err
	}
	client, err := simba.Connect(ctx, "sqlite:leases.db", simba.WithMigration())
	if err != nil {
		return err
	}
	defer client.Close(ctx)
	return scheduleReports(ctx, client, db, reload, printReport)
}

// A sendFunc sends the report of one customer.
type sendFunc func(ctx context.Context, customer string) error

func printReport(ctx context.Context, customer string) error {
	_, err := fmt.Println("report for", customer, "of", simba.TickOf(ctx).Time.Format(time.TimeOnly))
	return err
}

// scheduleReports keeps the schedules equal to the table, until ctx is done.
//
// A set needs no options. Those of ScheduleSetWith apply to all entries:
//
//   - LimitRuns lets five reports run on all replicas together, even if 300 customers choose the
//     same time. Jitter would spread their starts.
//   - Reliable repeats a report that has failed or died.
//   - RunTimeout limits each attempt, so a report that hangs frees its place. A frequent report
//     also needs RetryWithin.
func scheduleReports(ctx context.Context, client *simba.Client, db *sql.DB, reload time.Duration, send sendFunc) error {
	reports, err := client.ScheduleSetWith("reports", simba.LimitRuns("mail-server", 5),
		simba.Reliable(), simba.RunTimeout(time.Hour))
	if err != nil {
		return err
	}
	for {
		// After a failed read, keep the old list: an empty one would remove all jobs.
		if entries, err := readEntries(ctx, db, send); err != nil {
			log.Print(err)
		} else {
			_ = reports.Update(entries) // the client logs each invalid entry, and runs the others
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(reload):
		}
	}
}

// ownOptions override the options of the set for single customers.
var ownOptions = map[string][]simba.ScheduleOption{
	"globex": {simba.RunTimeout(3 * time.Hour)},
}

// readEntries returns one entry for each row of the table.
func readEntries(ctx context.Context, db *sql.DB, send sendFunc) ([]simba.ScheduleEntry, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// A NULL would fail the whole read. An empty expression makes only its own entry invalid.
	rows, err := db.QueryContext(ctx, `SELECT customer, coalesce(cron, ''), coalesce(zone, 'UTC')
		FROM report WHERE customer IS NOT NULL`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var entries []simba.ScheduleEntry
	for rows.Next() {
		var customer, cron, zone string
		if err := rows.Scan(&customer, &cron, &zone); err != nil {
			return nil, err
		}
		entries = append(entries, simba.ScheduleEntry{
			Name:    customer,
			When:    simba.Cron(cron, zone),
			Options: ownOptions[customer],
			Func:    func(ctx context.Context, _ *simba.Term) error { return send(ctx, customer) },
		})
	}
	return entries, rows.Err()
}
