package simbatest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/fence"
	"github.com/simba-go/simba/simbatest"
)

// These tests are the examples of docs/testing.md and of the package documentation; see TestExamplesInDocuments.

// mailer is a task. It sends a letter each minute, and continues after the last one that was sent.
type mailer struct{ db *database }

func (m mailer) run(ctx context.Context, t *simba.Term) error {
	for letter := len(m.db.sent()) + 1; ; letter++ {
		if err := m.db.add(t.Token(), letter); err != nil {
			return err
		}
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
			return nil
		}
	}
}

// database is a fake. Like the real one, it refuses writes with the token of an old leader.
type database struct {
	guard   fence.Guard
	mu      sync.Mutex
	letters []int
}

func (d *database) add(token uint64, letter int) error {
	if err := d.guard.Check("letters", token); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.letters = append(d.letters, letter)
	return nil
}

func (d *database) sent() []int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.letters)
}

func TestNextLeaderContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		m := mailer{db: &database{}}
		a.Run("mailer", m.run)
		a.AwaitTerm("mailer")
		b.Run("mailer", m.run)

		time.Sleep(150 * time.Second) // takes no real time; a sends the letters 1, 2 and 3
		a.Crash()
		b.AwaitTerm("mailer")
		if sent := m.db.sent(); !slices.Equal(sent, []int{1, 2, 3, 4}) {
			t.Errorf("sent %v", sent)
		}
	})
}

func TestTaskStopsWithItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		a.Run("mailer", mailer{db: &database{}}.run)
		a.AwaitTerm("mailer")

		a.Disconnect()
		b.Lock(t.Context(), "mailer") // waits until the lease of a has expired
		if a.Snapshot().Elections[0].Running {
			t.Error("the task of a still runs")
		}
	})
}

func TestDatabaseRefusesOldLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		m := mailer{db: &database{}}
		a.Run("mailer", m.run)
		a.AwaitTerm("mailer")
		b.Run("mailer", m.run)

		a.Pause()
		b.AwaitTerm("mailer")
		time.Sleep(time.Minute) // a tries to send its next letter
		if err := a.Snapshot().Elections[0].LastErr; !errors.Is(err, fence.ErrStale) {
			t.Errorf("the task of a has returned %v", err)
		}
	})
}

func TestReportIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		var reports []string
		writeReport := func(context.Context, *simba.Term) error {
			reports = append(reports, time.Now().Format(time.TimeOnly))
			return nil
		}
		a.Schedule("report", simba.Cron("0 3 * * *", "UTC"), writeReport, simba.Durable())
		a.AwaitTerm("report")
		b.Schedule("report", simba.Cron("0 3 * * *", "UTC"), writeReport, simba.Durable())

		time.Sleep(3*time.Hour - time.Second) // the virtual time begins at midnight UTC
		a.Crash()                             // no process leads at three o'clock
		b.AwaitTerm("report")
		if len(reports) != 1 {
			t.Errorf("reports at %v, want one", reports)
		}
	})
}

var errBusy = errors.New("another customer books this seat")

// book books a seat, unless another process is doing so.
func book(ctx context.Context, client *simba.Client, seat string) error {
	lock, err := client.TryLock(ctx, seat)
	if errors.Is(err, simba.ErrNotAcquired) {
		return errBusy
	} else if err != nil {
		return err
	}
	return lock.Release(ctx)
}

func TestBook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, other := cluster.Start("a"), cluster.Start("other")
		other.Lock(t.Context(), "seat-42")
		if err := book(t.Context(), a.Client, "seat-42"); err != errBusy {
			t.Errorf("while another process has the lock: %v", err)
		}
		other.Crash()
		time.Sleep(simba.DefaultLease)
		if err := book(t.Context(), a.Client, "seat-42"); err != nil {
			t.Errorf("after the crash of the other process: %v", err)
		}
	})
}

// shop has a queue of orders for each partition.
type shop [4]chan string

// handle handles the orders of one partition.
func (s shop) handle(ctx context.Context, partition int, _ *simba.Term) error {
	for {
		select {
		case <-s[partition]:
		case <-ctx.Done():
			return nil
		}
	}
}

func TestAllPartitionsAreTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := simbatest.New(t)
		a, b := cluster.Start("a"), cluster.Start("b")
		var s shop
		for partition := range s {
			s[partition] = make(chan string, 1)
		}
		a.Share("orders", len(s), s.handle)
		b.Share("orders", len(s), s.handle)
		time.Sleep(time.Minute) // each process has two partitions now

		a.Crash()
		for partition, orders := range s {
			orders <- "a book"
			b.AwaitTerm(fmt.Sprintf("orders:%d", partition))
			if len(orders) > 0 {
				t.Errorf("the order of partition %d still waits", partition)
			}
		}
	})
}

func ExampleNewTerm() {
	var t *testing.T // of your test
	monday := time.Date(2027, time.March, 1, 3, 0, 0, 0, time.UTC)
	ctx := simbatest.WithTick(t.Context(), simba.Tick{Time: monday})
	err := sendReport(ctx, simbatest.NewTerm(t, "report"))
	if err != nil {
		t.Error(err)
	}
}
