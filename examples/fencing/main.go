// Command fencing shows why a resource must check fencing tokens. It pauses a process after the process has
// checked its term and before it writes, for longer than its lease. A second process acquires the lease and
// writes. Then the first process continues, and its write comes last.
//
// Both processes write to two rows. One row is fenced: its table has a column for the token. The other is not.
//
//	go run ./examples/fencing
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	_ "modernc.org/sqlite"
)

// lease is short, so that the demo is.
const lease = time.Second

// roleVariable is an environment variable. If it is set, the program is one of the two processes that write.
const roleVariable = "SIMBA_EXAMPLE_WRITER"

func main() {
	if label := os.Getenv(roleVariable); label != "" {
		exit(write(label, os.Args[1]))
	}
	dir, err := os.MkdirTemp("", "simba-fencing-")
	if err != nil {
		exit(err)
	}
	err = runDemo(os.Stdout, dir)
	exit(errors.Join(err, os.RemoveAll(dir)))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runDemo runs both processes, and returns an error if the rows are not as expected.
func runDemo(out io.Writer, dir string) error {
	db, err := sql.Open("sqlite", resource(dir))
	if err != nil {
		return err
	}
	defer db.Close()
	if _, err := db.Exec(schema); err != nil {
		return err
	}
	d := &demo{out: out, dir: dir, began: time.Now()}
	defer d.killProcesses()
	if err := d.runProcesses(); err != nil {
		return err
	}
	return d.compareRows(db)
}

// runProcesses makes the second process write while the first one is paused.
func (d *demo) runProcesses() error {
	first, err := d.start("first")
	if err != nil {
		return err
	}
	if err := first.waitFor("about to write", stepTimeout); err != nil {
		return err
	}
	d.print("SIGSTOP to the first one, for longer than its lease of %v", lease)
	if err := first.stop(); err != nil {
		return err
	}
	second, err := d.start("second")
	if err != nil {
		return err
	}
	if err := second.awaitTakeover(first.resumeBriefly); err != nil {
		return err
	}
	d.print("SIGCONT to the first one, which continues with its write")
	first.allowToWrite()
	if err := first.resume(); err != nil {
		return err
	}
	return first.waitFor("done", stepTimeout)
}

// compareRows prints which process has written each row last.
func (d *demo) compareRows(db *sql.DB) error {
	var plain, fenced string
	row := db.QueryRowContext(context.Background(), "SELECT (SELECT author FROM plain), (SELECT author FROM fenced)")
	if err := row.Scan(&plain, &fenced); err != nil {
		return err
	}
	d.print("the row without a guard has the write of the %s process: the write of the new owner is lost", plain)
	d.print("the fenced row has the write of the %s process, as it should", fenced)
	if plain != "first" || fenced != "second" {
		return fmt.Errorf("the authors of the rows are %q and %q, want first and second", plain, fenced)
	}
	return nil
}

func resource(dir string) string {
	return "file:" + filepath.ToSlash(filepath.Join(dir, "resource.db")) + "?_pragma=busy_timeout(10000)"
}
