package simba_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/observe"
)

func ExampleConnect() {
	ctx := context.Background()
	// For a URL such as postgres://app@db/app, import _ "github.com/simba-go/simba/backend/postgres".
	client, err := simba.Connect(ctx, "memory:", simba.WithMigration(), simba.WithAwaitStore())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx) // also closes the store

	fmt.Printf("%T\n", client.Store())
	// Output: *memory.Store
}

// A client needs only a store. This one is in memory; usually it is a database or a file that several processes
// share, as with package sqlite.
func ExampleOpen() {
	ctx := context.Background()
	store := memory.New()
	client, err := simba.Open(ctx, store,
		simba.WithLease(10*time.Second), // how long other clients wait after a crash
		simba.WithLabel("web-3"),        // what other clients see as the holder
	)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx) // hands over and frees all leases

	s := client.Snapshot()
	fmt.Println(s.State, s.Interval.Round(time.Millisecond))
	// Output: LIVE 3.333s
}

// The error lists every broken rule.
func ExampleOpen_invalid() {
	_, err := simba.Open(context.Background(), memory.New(),
		simba.WithRenewInterval(10*time.Second), simba.WithDrift(0.7))
	var params *simba.ParamsError
	if errors.As(err, &params) {
		for _, broken := range params.Broken {
			fmt.Println(broken)
		}
	}
	// Output:
	// the drift is 0.7; it must be at least 0 and below 0.5
	// the renew interval 10s does not fit twice into the lease 15s; it must be at most 7.5s
}

// CheckOptions reports invalid options before a program opens its store.
func ExampleCheckOptions() {
	fmt.Println(simba.CheckOptions(simba.WithMargin(-time.Second)))
	// Output: simba: invalid parameters: the margin is -1s; it must not be negative
}

// Each record has one of the events of package observe.
func ExampleWithEvents() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithEvents(func(r observe.Record) {
		switch e := r.Event.(type) {
		case observe.Elected:
			fmt.Println(r.Kind, r.Name, "begins")
		case observe.Revoked:
			fmt.Println(r.Kind, r.Name, "ends:", e.Reason)
		}
	}))
	if err != nil {
		log.Fatal(err)
	}
	if _, err := client.Lock(ctx, "invoice-42"); err != nil {
		log.Fatal(err)
	}
	client.Close(ctx)
	// Output:
	// lock invoice-42 begins
	// lock invoice-42 ends: STOPPED
}

// A term can be read at any time, from any goroutine.
func ExampleTerm() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLease(15*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	var term *simba.Term
	err = client.Lead(ctx, "billing", func(_ context.Context, t *simba.Term) error {
		term = t
		fmt.Println(t.Name(), t.Valid(), t.Reason())
		var short *simba.InsufficientTimeError
		fmt.Println(errors.As(t.EnsureValid(time.Minute), &short)) // a step of a minute would take too long
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(term.Valid(), term.Reason())
	var ended *simba.EndedError
	fmt.Println(errors.As(term.EnsureValid(0), &ended))
	// Output:
	// billing true NONE
	// true
	// false STOPPED
	// true
}

// Lead runs a function in each process that calls it, one at a time, and returns its result.
func ExampleClient_Lead() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = client.Lead(ctx, "billing", func(ctx context.Context, t *simba.Term) error {
		// ctx ends with the term. Pass t.Token() to the database that the function writes to.
		fmt.Println("leading", t.Name(), ctx.Err() == nil)
		return errors.New("no invoices today")
	})
	fmt.Println(err)
	// Output:
	// leading billing true
	// no invoices today
}

// A task that returns is started again, here for the next message.
func ExampleClient_Run_outbox() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	outbox := make(chan string)
	relay := func(ctx context.Context, _ *simba.Term) error {
		select {
		case message := <-outbox:
			fmt.Println("sent", message)
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, err = client.Run("outbox", func(ctx context.Context, t *simba.Term) error {
		return relay(ctx, t)
	})
	if err != nil {
		log.Fatal(err)
	}
	outbox <- "first"
	outbox <- "second"
	// Output:
	// sent first
	// sent second
}

// Run is for services: it returns a handle at once, and runs the function for as long as this process leads.
func ExampleClient_Run() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	started := make(chan struct{})
	election, err := client.Run("mailer", func(ctx context.Context, t *simba.Term) error {
		close(started)
		<-ctx.Done() // send mail until the term ends
		fmt.Println(context.Cause(ctx))
		return nil
	}, simba.OnReturn(simba.Stop), simba.OnFailure(simba.Restart))
	if err != nil {
		log.Fatal(err)
	}
	<-started
	if err := election.Stop(ctx); err != nil { // waits for the task
		log.Fatal(err)
	}
	fmt.Println(election.Snapshot().Status)
	// Output:
	// simba: the term is being handed over
	// STOPPED
}

// Schedule runs a function again and again, on one process at a time. Here, a run that fails or is
// stopped is lost. Give Retry and Drain to a job that must be done.
func ExampleClient_Schedule() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	runs := make(chan int)
	n := 0
	schedule, err := client.Schedule("report", simba.Rate(10*time.Millisecond), func(ctx context.Context, t *simba.Term) error {
		n++ // runs do not overlap
		select {
		case runs <- n:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-runs, <-runs, <-runs)
	if err := schedule.Stop(ctx); err != nil { // waits for the current run
		log.Fatal(err)
	}
	fmt.Println(schedule.Snapshot().Status)
	// Output:
	// 1 2 3
	// STOPPED
}

// A durable schedule records its last tick at the store. The next leader does not repeat that tick, and keeps the
// rhythm.
func ExampleDurable() {
	ctx := context.Background()
	store := memory.New()
	for _, label := range []string{"web-1", "web-2"} {
		client, err := simba.Open(ctx, store, simba.WithLabel(label))
		if err != nil {
			log.Fatal(err)
		}
		running := make(chan struct{}, 1)
		schedule, err := client.Schedule("report", simba.Rate(24*time.Hour), func(context.Context, *simba.Term) error {
			fmt.Println("today's report, by", label)
			running <- struct{}{}
			return nil
		}, simba.Durable())
		if err != nil {
			log.Fatal(err)
		}
		if label == "web-1" {
			<-running
		}
		for schedule.Snapshot().Next.IsZero() { // until the client has read the note
			time.Sleep(time.Millisecond)
		}
		fmt.Println("next report by", label, "in a day:", time.Until(schedule.Snapshot().Next) > 23*time.Hour)
		if err := client.Close(ctx); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// today's report, by web-1
	// next report by web-1 in a day: true
	// next report by web-2 in a day: true
}

// CheckSchedule checks a schedule without running it. Errors say which field is wrong.
func ExampleCheckSchedule() {
	fmt.Println(simba.CheckSchedule(simba.Cron("0 3 * * *", "Europe/Berlin"), simba.Jitter(time.Minute)))
	fmt.Println(simba.CheckSchedule(simba.Cron("0 0 30 2 *", "UTC")))
	err := simba.CheckSchedule(simba.Rate(0))
	var e *simba.ScheduleError
	if errors.As(err, &e) {
		fmt.Println(e.Field)
	}
	// Output:
	// <nil>
	// simba: the cron line of the schedule: "0 0 30 2 *" never runs: the month has no such day
	// interval
}

// Share runs a function for each partition that this process owns. With more processes, each one owns a part of them.
func ExampleClient_Share() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	began := make(chan string)
	group, err := client.Share("orders", 3, func(ctx context.Context, partition int, t *simba.Term) error {
		began <- fmt.Sprintf("partition %d has the lease %s", partition, t.Name())
		<-ctx.Done() // handle the orders of this partition until it moves
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		fmt.Println(<-began)
	}
	if err := group.Leave(ctx); err != nil { // hands over the partitions
		log.Fatal(err)
	}
	fmt.Println(group.Snapshot().State)
	// Unordered output:
	// partition 0 has the lease orders:0
	// partition 1 has the lease orders:1
	// partition 2 has the lease orders:2
	// LEFT
}

// Elect calls a listener when each term begins and ends.
func ExampleClient_Elect() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	elected := make(chan struct{}, 1)
	election, err := client.Elect("cache-warmer", simba.Listener{
		OnElected: func(_ context.Context, t *simba.Term) {
			fmt.Println("elected", t.Valid())
			elected <- struct{}{}
		},
		OnRevoked: func(_ context.Context, t *simba.Term, reason simba.Reason) {
			fmt.Println("revoked", t.Valid(), reason)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	<-elected
	// Let another client lead for at least a minute.
	if err := election.StepDown(ctx, time.Minute); err != nil {
		log.Fatal(err)
	}
	fmt.Println(election.Snapshot().Status)
	// Output:
	// elected true
	// revoked false STEPPED_DOWN
	// CANDIDATE
}

// OnElected may do the leader's work and return when its context is done. In a handover the term is still valid then.
func ExampleListener() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	working := make(chan struct{})
	election, err := client.Elect("controller", simba.Listener{
		OnElected: func(ctx context.Context, t *simba.Term) {
			fmt.Println("leads")
			close(working)
			<-ctx.Done()
			fmt.Println("saves its state", t.Valid())
		},
		OnRevoked: func(_ context.Context, t *simba.Term, reason simba.Reason) {
			fmt.Println("has stopped leading", t.Valid(), reason)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	<-working
	if err := election.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// leads
	// saves its state true
	// has stopped leading false STOPPED
}

// Lock waits until the name is free, or until its context is done.
func ExampleClient_Lock() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	wait, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel() // the context bounds the wait and not the lock
	lock, err := client.Lock(wait, "invoice-42")
	if err != nil {
		log.Fatal(err) // matches simba.ErrNotAcquired and context.DeadlineExceeded
	}
	defer lock.Release(ctx)

	// Before a step that takes time, check that enough of the term remains.
	if err := lock.EnsureValid(2 * time.Second); err != nil {
		log.Fatal(err)
	}
	fmt.Println("locked", lock.Name())
	// Output: locked invoice-42
}

// TryLock does not wait. Its error says who holds the name.
func ExampleClient_TryLock() {
	ctx := context.Background()
	store := memory.New()
	first, err := simba.Open(ctx, store, simba.WithLabel("web-3:4711"))
	if err != nil {
		log.Fatal(err)
	}
	defer first.Close(ctx)
	second, err := simba.Open(ctx, store)
	if err != nil {
		log.Fatal(err)
	}
	defer second.Close(ctx)

	if _, err := first.Lock(ctx, "invoice-42"); err != nil {
		log.Fatal(err)
	}
	_, err = second.TryLock(ctx, "invoice-42")
	var held *simba.HeldError
	if errors.As(err, &held) {
		fmt.Println("held by", held.Holder.Label, errors.Is(err, simba.ErrNotAcquired))
	}
	// Output: held by web-3:4711 true
}

// LockAll acquires all of the names or none, so it cannot deadlock.
func ExampleClient_LockAll() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	locks, err := client.LockAll(ctx, "account-7", "account-3")
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Release(ctx)
	for _, t := range locks.Terms() {
		fmt.Println(t.Name(), t.Valid())
	}
	// Output:
	// account-7 true
	// account-3 true
}

// WithLock holds a lock for as long as a function runs.
func ExampleClient_WithLock() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	send := func(ctx context.Context, invoice int) error {
		fmt.Println("sending invoice", invoice)
		return ctx.Err() // it is cancelled if the lock is lost
	}
	err = client.WithLock(ctx, "invoice-42", func(ctx context.Context, t *simba.Term) error {
		return send(ctx, 42)
	})
	fmt.Println(err)
	// Output:
	// sending invoice 42
	// <nil>
}

// At most two exports run at the same time, in all processes together.
func ExampleClient_Semaphore() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	exports := client.Semaphore("exports", 2)
	for range 3 {
		permit, err := exports.TryAcquire(ctx) // Acquire would wait
		if err != nil {
			fmt.Println("busy:", errors.Is(err, simba.ErrNotAcquired))
			break
		}
		defer permit.Release(ctx)
		fmt.Println("slot", permit.Slot())
	}
	// Output:
	// slot 0
	// slot 1
	// busy: true
}

// A migration cannot begin while a report reads.
func ExampleClient_RWLock() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	schema := client.RWLock("schema")
	report, err := schema.RLock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	_, err = schema.TryLock(ctx)
	fmt.Println("busy:", errors.Is(err, simba.ErrNotAcquired))
	report.Release(ctx)

	err = schema.WithLock(ctx, func(ctx context.Context, t *simba.Term) error {
		fmt.Println("migrating", t.Name()) // pass t.Token() to the database
		return nil
	})
	fmt.Println(err)
	// Output:
	// busy: true
	// migrating schema
	// <nil>
}

// Observe yields each holder of a name, without contending for it.
func ExampleClient_Observe() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLabel("web-3"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	var lock *simba.Lock
	for holder, err := range client.Observe(ctx, "billing") {
		switch {
		case err != nil:
			log.Fatal(err) // or continue: the holder is yielded again when the store answers
		case holder.Held:
			fmt.Println("held by", holder.Label)
			lock.Release(ctx)
		case lock == nil:
			fmt.Println("free")
			lock, _ = client.Lock(ctx, "billing")
		default:
			fmt.Println("free again")
			return
		}
	}
	// Output:
	// free
	// held by web-3
	// free again
}

// Holders asks the store once who holds the names.
func ExampleClient_Holders() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLabel("web-3"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	if _, err := client.Lock(ctx, "b"); err != nil {
		log.Fatal(err)
	}
	holders, err := client.Holders(ctx, "a", "b") // without arguments: all names that are held
	if err != nil {
		log.Fatal(err)
	}
	for _, h := range holders {
		fmt.Printf("%s held=%v by %q\n", h.Name, h.Held, h.Label)
	}
	// Output:
	// a held=false by ""
	// b held=true by "web-3"
}

// Snapshot is for status pages. It never waits, even while the store hangs.
func ExampleClient_Snapshot() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = client.Lead(ctx, "billing", func(context.Context, *simba.Term) error {
		s := client.Snapshot()
		fmt.Println(s.State, s.Leases)
		for _, e := range s.Elections {
			fmt.Println(e.Name, e.Status, e.Running)
		}
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// LIVE 1
	// billing LEADER true
}

// register is a resource that checks tokens. In a database, an UPDATE with "WHERE token <= $1" does so.
type register struct{ token, value uint64 }

func (r *register) write(token, value uint64) error {
	if token < r.token {
		return errors.New("refused: a later leader has written")
	}
	r.token, r.value = token, value
	return nil
}

// A process may be paused after it has checked its term and before it writes. Only the resource can refuse the late
// write of such an old leader.
func Example_fencing() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	var resource register
	var old uint64
	for i := range uint64(2) {
		err := client.Lead(ctx, "billing", func(_ context.Context, t *simba.Term) error {
			if old == 0 {
				old = t.Token()
			}
			return resource.write(t.Token(), i)
		})
		fmt.Println(err)
	}
	fmt.Println(resource.write(old, 99)) // a late write of the first leader
	// Output:
	// <nil>
	// <nil>
	// refused: a later leader has written
}

func ExampleClient_Once() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for range 2 {
		ran, err := client.Once(ctx, "billing", "2027-01", func(context.Context, *simba.Term) error {
			fmt.Println("settling the batch")
			return nil
		})
		fmt.Println(ran, err)
	}
	// Output:
	// settling the batch
	// true <nil>
	// false <nil>
}

func ExampleTerm_SaveCheckpoint() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for _, file := range []string{"a.csv", "b.csv"} {
		err := client.WithLock(ctx, "import", func(ctx context.Context, t *simba.Term) error {
			last, err := t.LoadCheckpoint(ctx)
			if err != nil {
				return err
			}
			fmt.Printf("importing %s after %q\n", file, last)
			return t.SaveCheckpoint(ctx, []byte(file))
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// importing a.csv after ""
	// importing b.csv after "a.csv"
}

func ExampleRetry() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	sent := make(chan simba.Tick, 1)
	_, err = client.Schedule("report", simba.Rate(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
		tick := simba.TickOf(ctx)
		if tick.Attempt < 3 {
			return errors.New("the mail server is down")
		}
		sent <- tick
		return nil
	}, simba.Retry(5, 10*time.Millisecond), simba.RunTimeout(time.Hour), simba.StartWithin(6*time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("sent in attempt", (<-sent).Attempt)
	// Output: sent in attempt 3
}

// Close waits for the run instead of cancelling it.
func ExampleDrain() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	began := make(chan struct{})
	_, err = client.Schedule("report", simba.Rate(24*time.Hour), func(ctx context.Context, _ *simba.Term) error {
		close(began)
		select {
		case <-time.After(50 * time.Millisecond):
			fmt.Println("the report is written")
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}, simba.Drain(10*time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	<-began
	client.Close(ctx)
	// Output: the report is written
}

// At most 100 requests call the vendor at the same time, in all processes together.
func ExampleSemaphore_Unordered() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	vendor := client.Semaphore("vendor", 100).Unordered()
	err = vendor.WithPermit(ctx, func(context.Context, int, *simba.Term) error {
		fmt.Println("calling the vendor")
		return nil
	})
	fmt.Println(err)
	// Output:
	// calling the vendor
	// <nil>
}

// While the store fails, each of 4 replicas admits 25 calls.
func ExampleSemaphore_OrLocal() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	vendor := client.Semaphore("vendor", 100).OrLocal(4)
	err = vendor.WithPermit(ctx, func(context.Context, int, *simba.Term) error {
		fmt.Println("calling the vendor")
		return nil
	})
	fmt.Println(err)
	// Output:
	// calling the vendor
	// <nil>
}

func ExampleNameFor() {
	fmt.Println(simba.NameFor("nightly-report"))
	fmt.Println(simba.NameFor("user:ada@example.com"))
	fmt.Println(simba.NameFor("每日报告"))
	// Output:
	// nightly-report
	// user:ada_example.com--ad20d63c4f4011754f898c7abaf82ec3
	// _--f7e9a9b20388c9c02f3e7dacaa4ab185
}

// A webhook may be delivered again for three days. Each event is booked once, however many arrive.
func ExampleClient_OnceWith() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:", simba.WithLabel("web-1"))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	for range 2 {
		result, err := client.OnceWith(ctx, "payments", "evt_1042", simba.OnceOptions{Keep: 72 * time.Hour}, func(context.Context, *simba.Term) error {
			fmt.Println("booking evt_1042")
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("ran:", result.Ran, "completed by:", result.By)
	}
	// Output:
	// booking evt_1042
	// ran: true completed by: web-1
	// ran: false completed by: web-1
}

// A client repeats its request after a timeout, and gets the answer to the first one.
func ExampleClient_OnceValue() {
	ctx := context.Background()
	client, err := simba.Connect(ctx, "memory:")
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	sendMail := func(context.Context, *simba.Term) (string, error) {
		fmt.Println("sending the mail")
		return "mail-4711", nil
	}
	for range 2 {
		result, err := client.OnceValue(ctx, "send", "request-1", simba.OnceOptions{Keep: 24 * time.Hour}, sendMail)
		if _, inProgress := errors.AsType[*simba.HeldError](err); inProgress {
			fmt.Println("409 Conflict") // ctx has ended while the first request still runs
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("ran:", result.Ran, "id:", result.Value)
	}
	// Output:
	// sending the mail
	// ran: true id: mail-4711
	// ran: false id: mail-4711
}

// After a crash, the next process on this machine frees the leases without waiting for their expiry.
func ExampleWithFastTakeover() {
	ctx := context.Background()
	// systemd sets the variable for a unit with RuntimeDirectory. Without it, the option is off.
	client, err := simba.Connect(ctx, "memory:", simba.WithFastTakeover(os.Getenv("RUNTIME_DIRECTORY")))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)
	fmt.Println(client.Snapshot().Session != "")
	// Output: true
}
