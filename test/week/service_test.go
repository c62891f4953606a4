package week_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/simba-go/simba"
)

const (
	customers        = 3
	itemsPerCustomer = 2
	partitions       = 4
	attempts         = 3
	cleanupDrain     = 7 * time.Second // the default
	exportTimeout    = 9 * time.Minute
	keepWebhooks     = 3 * day
	reliablePoll     = "poll-1"
)

// service is the program of one replica, written as the manual recommends.
type service struct {
	outside
	client          *simba.Client
	nightly         simba.When
	backoff, drain  time.Duration
	frequent, limit int // see week
	workers         bool
	stopsEarly      bool
	cleanup         *simba.Schedule
}

// outside is all that the service uses besides Simba.
type outside interface {
	// work does a piece of work, which has its effect after d unless ctx ends before. held names the
	// leases that keep other work away.
	work(ctx context.Context, p piece, d time.Duration, held ...string) error
	// confirm notes that Simba has said that the piece is done and recorded.
	confirm(p piece)
	// recorded returns a scheduled function that does the same as fn, and notes its runs.
	recorded(job string, fn simba.TaskFunc) simba.TaskFunc
	// beat notes a run of a frequent job.
	beat(job string, tick time.Time)
	// waitWithin notes that a call begins to wait while its caller holds lock.
	waitWithin(lock string) (end func())
	// receive waits for a message of a queue.
	receive(ctx context.Context, queue string, offset int) (piece, error)
	// followExportTimes calls update with a table, now and some time after each change.
	followExportTimes(update func([]exportTime) error) error
}

// start starts all that runs until the client is closed.
func (s *service) start() error {
	_, errReport := s.client.Schedule("report", s.nightly, s.recorded("report", s.report),
		simba.Retry(attempts, s.backoff), simba.Drain(s.drain))
	_, errOrders := s.client.Share("orders", partitions, func(ctx context.Context, _ int, t *simba.Term) error {
		return s.consume(ctx, t)
	})
	_, errOutbox := s.client.Run("outbox", s.consume)
	cleanup, errCleanup := s.client.Schedule("cleanup", s.nightly, s.simpleJob("cleanup"))
	s.cleanup = cleanup
	_, errStock := s.client.Share("stock", 2, func(ctx context.Context, _ int, t *simba.Term) error {
		return s.simpleJob(t.Name())(ctx, t)
	}, simba.OnSchedule(s.nightly, simba.Retry(attempts, s.backoff), simba.Drain(s.drain)))
	return errors.Join(errReport, errOrders, errOutbox, errCleanup, errStock, s.scheduleExports(), s.scheduleFrequent())
}

// frequentJobs returns the names of n jobs. The first one is not durable, and the third is reliable.
func frequentJobs(n int) []string {
	names := []string{"poll"}
	for i := range n {
		names = append(names, fmt.Sprint("poll-", i))
	}
	return names[:n]
}

func (s *service) scheduleFrequent() error {
	when, options := simba.Every(10*time.Second), []simba.ScheduleOption{}
	for _, job := range frequentJobs(s.frequent) {
		isReliable := job == reliablePoll
		if isReliable {
			options = []simba.ScheduleOption{simba.Reliable()}
		}
		_, err := s.client.Schedule(job, when, func(ctx context.Context, _ *simba.Term) error {
			if tick := simba.TickOf(ctx); !isReliable || tick.Attempt == 1 { // a retry may repeat a tick
				s.beat(job, tick.Time)
			}
			return nil
		}, options...)
		if err != nil {
			return err
		}
		when, options = simba.Cron("* * * * *", "UTC"), []simba.ScheduleOption{simba.Durable()}
	}
	return nil
}

// sendMail sends one mail of a newsletter, within the rate of the mail server.
func (s *service) sendMail(ctx context.Context, p piece) error {
	if err := newLimiter(s.client, "smtp", 10, time.Second, 30).Wait(ctx, p.job); err != nil {
		return err
	}
	_, err := s.client.Once(ctx, p.job, p.key, func(ctx context.Context, _ *simba.Term) error {
		return s.work(ctx, p, time.Second)
	})
	if err == nil {
		s.confirm(p)
	}
	return err
}

// scheduleExports keeps a schedule for each row of a table.
func (s *service) scheduleExports() error {
	options := []simba.ScheduleOption{simba.Retry(attempts, s.backoff), simba.Drain(s.drain), simba.RunTimeout(exportTimeout)}
	if s.limit > 0 {
		options = append(options, simba.LimitRuns("vendor", s.limit))
	}
	set, err := s.client.ScheduleSetWith("exports", options...)
	if err != nil {
		return err
	}
	return s.followExportTimes(func(rows []exportTime) error {
		var entries []simba.ScheduleEntry
		for _, row := range rows {
			entries = append(entries, simba.ScheduleEntry{
				Name: strconv.Itoa(row.Customer), When: simba.Cron(fmt.Sprint(row.Minute, " 3 * * *"), "UTC"),
				Func: s.simpleJob(row.job()),
			})
		}
		return set.Update(entries)
	})
}

// simpleJob returns a scheduled function that has one piece of work for each tick.
func (s *service) simpleJob(job string) simba.TaskFunc {
	return s.recorded(job, func(ctx context.Context, _ *simba.Term) error {
		return s.work(ctx, tickPiece(job, simba.TickOf(ctx).Time), 25*time.Second, job)
	})
}

// report writes the invoices of all customers, and then sends a mail. A retry continues with the
// customer at which the last attempt has stopped.
func (s *service) report(ctx context.Context, t *simba.Term) error {
	tick := simba.TickOf(ctx).Time
	saved, err := t.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	var savedTick int64
	var next int
	if fmt.Sscan(string(saved), &savedTick, &next); savedTick != tick.UnixMilli() {
		next = 0
	}
	for customer := next; customer < customers; customer++ {
		err := s.withLock(ctx, customerLock(customer), func(ctx context.Context, lock *simba.Term) error {
			return s.writeInvoices(under(ctx, lock), tick, customer)
		})
		if err != nil {
			return err
		}
		if err := t.SaveCheckpoint(ctx, fmt.Append(nil, tick.UnixMilli(), customer+1)); err != nil {
			return err
		}
	}
	return s.work(ctx, tickPiece("report", tick), 5*time.Second, "report")
}

// withLock calls fn under a lock. A worker has the context of that lock, which is also
// cancelled with ctx, as locks.md shows.
func (s *service) withLock(ctx context.Context, name string, fn simba.TaskFunc) error {
	if !s.workers {
		return s.client.WithLock(ctx, name, fn)
	}
	lock, err := s.client.Lock(ctx, name)
	if err != nil {
		return err
	}
	defer lock.Release(ctx)
	work, cancel := context.WithCancelCause(lock.Context())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	result := make(chan error)
	go func() { result <- fn(work, lock.Term) }()
	return <-result
}

func (s *service) writeInvoices(ctx context.Context, tick time.Time, customer int) error {
	options := simba.OnceOptions{Keep: 30 * day, Drain: s.drain}
	for item := range itemsPerCustomer {
		if err := simba.CheckHandover(ctx); err != nil && s.stopsEarly {
			return err
		}
		p := invoice(tick, customer, item)
		_, err := s.client.OnceWith(ctx, p.job, p.key, options, func(ctx context.Context, key *simba.Term) error {
			return s.useWarehouse(under(ctx, key), s.warehouse(), p, "report", customerLock(customer))
		})
		if err != nil {
			return err
		}
		s.confirm(p)
	}
	return nil
}

// handleWebhook books a payment. Its sender repeats it until the result is nil, or longer.
func (s *service) handleWebhook(ctx context.Context, p piece, customer int) error {
	options := simba.OnceOptions{Keep: keepWebhooks, Drain: s.drain}
	_, err := s.client.OnceWith(ctx, p.job, p.key, options, func(ctx context.Context, t *simba.Term) error {
		return s.client.WithLock(watched(ctx, t), customerLock(customer), func(ctx context.Context, lock *simba.Term) error {
			return s.useWarehouse(under(ctx, lock), s.warehouse().Unordered(), p, customerLock(customer))
		})
	})
	if err == nil {
		s.confirm(p)
	}
	return err
}

func (s *service) warehouse() *simba.Semaphore { return s.client.Semaphore("warehouse", 2) }

// useWarehouse does a piece of work in a database that allows two connections. The last of held
// is the lock of the customer.
func (s *service) useWarehouse(ctx context.Context, connections *simba.Semaphore, p piece, held ...string) error {
	endWait := sync.OnceFunc(s.waitWithin(held[len(held)-1]))
	defer endWait()
	return connections.WithPermit(ctx, func(ctx context.Context, slot int, permit *simba.Term) error {
		endWait()
		return s.work(under(ctx, permit), p, 8*time.Second, append(held, fmt.Sprint("warehouse slot ", slot))...)
	})
}

// consume handles the messages of the queue that has the name of the term.
func (s *service) consume(ctx context.Context, t *simba.Term) error {
	saved, err := t.LoadCheckpoint(ctx)
	if err != nil {
		return err
	}
	offset, _ := strconv.Atoi(string(saved)) // empty at first
	for ; ; offset++ {
		p, err := s.receive(ctx, t.Name(), offset)
		if err != nil {
			return err
		}
		if err := s.work(watched(ctx, t), p, 4*time.Second, t.Name()); err != nil {
			return err
		}
		if err := t.SaveCheckpoint(ctx, []byte(strconv.Itoa(offset+1))); err != nil {
			return err
		}
		s.confirm(p)
	}
}

func customerLock(customer int) string { return fmt.Sprint("customer-", customer) }

// piece is a piece of work that should be done once.
type piece struct{ job, key string }

func (p piece) String() string { return p.job + " " + p.key }

func tickPiece(job string, tick time.Time) piece { return piece{job, stamp(tick)} }

func invoice(tick time.Time, customer, item int) piece {
	return piece{"invoices", fmt.Sprintf("%s/%d/%d", tick.UTC().Format(time.DateOnly), customer, item)}
}

func message(queue string, offset int) piece { return piece{queue, strconv.Itoa(offset)} }
