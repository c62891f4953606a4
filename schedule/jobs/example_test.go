package jobs_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/schedule/jobs"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// service returns a client, and an operator of the same store, as on a different machine.
func service() (*simba.Client, *jobs.Operator) {
	store := memory.New()
	client := must(simba.Open(ctx, store, simba.WithLabel("web-1"), simba.WithRenewInterval(50*time.Millisecond), simba.WithLogger(slog.New(slog.DiscardHandler))))
	return client, jobs.New(store, simba.WithLabel("alice"))
}

// nightly starts a durable schedule that prints its ticks.
func nightly(client *simba.Client) {
	s := must(client.Schedule("report", simba.Cron("0 3 29 2 *", "UTC"), func(ctx context.Context, _ *simba.Term) error {
		fmt.Println("report for", simba.TickOf(ctx).Time.Format(time.DateOnly))
		return nil
	}, simba.Durable()))
	for s.Snapshot().Next.IsZero() {
		time.Sleep(time.Millisecond)
	}
}

func succeed(context.Context, *simba.Term) error { return nil }

func ExampleOperator_List() {
	client, operator := service()
	client.Once(ctx, "billing", "2027-01", func(context.Context, *simba.Term) error { return errors.New("the bank is closed") })
	client.Close(ctx)

	for _, job := range must(operator.List(ctx)) {
		fmt.Println(job.Name, job.Kind, job.State, job.NeedsAttention(), job.Error)
	}
	// Output: billing once failed true the bank is closed
}

func ExampleOperator_ListWithSets() {
	client, operator := service()
	defer client.Close(ctx)
	ran := make(chan struct{})
	report := func(context.Context, *simba.Term) error { close(ran); return nil }
	reports := must(client.ScheduleSet("reports"))
	reports.Update([]simba.ScheduleEntry{{Name: "acme", When: simba.Rate(time.Hour), Func: report}})
	<-ran

	for _, job := range must(operator.ListWithSets(ctx, "reports")) {
		fmt.Println(job.Name)
	}
	// Output: reports.acme
}

func ExamplePoller() {
	client, _ := service()
	defer client.Close(ctx)
	nightly(client)

	poller := jobs.NewPoller(client)
	for range 2 { // the second answer costs no call to the store
		all, _, err := poller.Poll(ctx)
		fmt.Println(all[0].Name, all[0].State, err)
	}
	// Output:
	// report ok <nil>
	// report ok <nil>
}

func ExampleAll() {
	client, _ := service()
	defer client.Close(ctx)
	nightly(client)

	fmt.Println(must(jobs.All(ctx, client))[0].Name)
	// Output: report
}

func ExampleLookup() {
	client, _ := service()
	defer client.Close(ctx)
	nightly(client)

	job := must(jobs.Lookup(ctx, client, "report"))[0]
	fmt.Println(job.State, job.Leader, job.Next.Format("January 2"))
	// Output: ok web-1 February 29
}

func ExampleOperator_Run() {
	client, operator := service()
	defer client.Close(ctx)
	nightly(client)

	lastTime := time.Date(1996, 2, 29, 3, 0, 0, 0, time.UTC)
	request, err := operator.Run(ctx, "report", jobs.RunOptions{Tick: lastTime, Wait: true})
	fmt.Println(request.State, err)
	// Output:
	// report for 1996-02-29
	// succeeded <nil>
}

func ExampleOperator_Pause() {
	client, operator := service()
	defer client.Close(ctx)

	fmt.Println(must(operator.Pause(ctx, "billing", jobs.PauseOptions{Reason: "wrong prices"})))
	_, err := client.Once(ctx, "billing", "2027-01", succeed)
	fmt.Println(errors.Is(err, simba.ErrPaused))
	// Output:
	// paused by "alice": "wrong prices"
	// true
}

func ExampleOperator_Resume() {
	client, operator := service()
	defer client.Close(ctx)
	must(operator.Pause(ctx, "billing", jobs.PauseOptions{}))

	r, err := operator.Resume(ctx, "billing", jobs.ResumeOptions{})
	fmt.Println(r.WasPaused, err)
	fmt.Println(client.Once(ctx, "billing", "2027-01", succeed))
	// Output:
	// true <nil>
	// true <nil>
}

func ExampleOperator_Resume_skipMissed() {
	client, operator := service()
	defer client.Close(ctx)
	nightly(client)
	must(operator.Pause(ctx, "report", jobs.PauseOptions{}))

	r, err := operator.Resume(ctx, "report", jobs.ResumeOptions{SkipMissed: true})
	fmt.Println(r.Missed, r.Next.Format("January 2"), err)
	// Output: none February 29 <nil>
}

func ExampleOperator_StepDown_now() {
	client, operator := service()
	defer client.Close(ctx)
	started := make(chan struct{})
	must(client.Schedule("export", simba.Every(time.Hour), func(ctx context.Context, _ *simba.Term) error {
		close(started)
		<-ctx.Done()
		return ctx.Err()
	}, simba.Drain(24*time.Hour)))
	<-started

	former, err := operator.StepDown(ctx, "export", jobs.StepDownOptions{Cooldown: time.Hour, Now: true})
	fmt.Println(former.Name, err)
	// Output: export <nil>
}

func ExampleOperator_Cancel() {
	client, operator := service()
	defer client.Close(ctx)
	started := make(chan struct{})
	must(client.Schedule("report", simba.Rate(time.Hour), func(ctx context.Context, _ *simba.Term) error {
		close(started)
		<-ctx.Done() // a long run, behind which the request waits
		return nil
	}))
	<-started
	request := must(operator.Run(ctx, "report", jobs.RunOptions{}))

	cancelled, err := operator.Cancel(ctx, "report", jobs.CancelOptions{ID: request.ID})
	fmt.Println(cancelled[0].State, err)
	// Output: cancelled <nil>
}

func ExampleOperator_Forget_progress() {
	client, operator := service()
	nightly(client)
	client.Close(ctx)

	must(operator.Forget(ctx, "report", jobs.ForgetOptions{Progress: func(p jobs.ForgetProgress) {
		if p.Freeing {
			fmt.Println("freeing the space")
		}
	}}))
	// Output: freeing the space
}

func ExampleOperator_Forget() {
	client, operator := service()
	nightly(client)
	client.Close(ctx) // the job was deleted from the program

	must(operator.Forget(ctx, "report", jobs.ForgetOptions{}))
	fmt.Println(operator.List(ctx))
	// Output: [] <nil>
}

func ExampleOperator_MoveKeys() {
	client, operator := service()
	defer client.Close(ctx)
	must(client.Once(ctx, "mail", "order-7", func(context.Context, *simba.Term) error { return nil }))

	// Only the keys of v0.17 and earlier releases have to move.
	fmt.Println(operator.MoveKeys(ctx, jobs.MoveKeysOptions{}))
	// Output: 0 <nil>
}

func ExampleOperator_ForgetKey() {
	client, operator := service()
	defer client.Close(ctx)
	must(client.Once(ctx, "billing", "2027-01", succeed))

	fmt.Println(operator.ForgetKey(ctx, "billing", "2027-01"))
	fmt.Println(client.Once(ctx, "billing", "2027-01", succeed))
	// Output:
	// <nil>
	// true <nil>
}

// consume starts a task that sends the position from which it starts.
func consume(client *simba.Client) <-chan string {
	starts := make(chan string, 10)
	must(client.Run("outbox", func(ctx context.Context, t *simba.Term) error {
		position := must(t.LoadCheckpoint(ctx))
		must(0, t.SaveCheckpoint(ctx, []byte("900")))
		starts <- string(position)
		<-ctx.Done()
		return nil
	}))
	return starts
}

func ExampleOperator_LoadCheckpoint() {
	client, operator := service()
	defer client.Close(ctx)
	<-consume(client)

	fmt.Printf("%s\n", must(operator.LoadCheckpoint(ctx, "outbox")))
	// Output: 900
}

func ExampleOperator_SaveCheckpoint() {
	client, operator := service()
	defer client.Close(ctx)
	starts := consume(client)
	<-starts

	fmt.Println(operator.SaveCheckpoint(ctx, "outbox", []byte("120")))
	fmt.Println("the task starts again from", <-starts)
	// Output:
	// <nil>
	// the task starts again from 120
}

// consumeOrders starts a group of two partitions, and waits until both have saved the offset 100.
func consumeOrders(client *simba.Client) {
	saved := make(chan error, 2)
	must(client.Share("orders", 2, func(ctx context.Context, _ int, t *simba.Term) error {
		if offset, err := t.LoadCheckpoint(ctx); offset == nil && err == nil {
			saved <- t.SaveCheckpoint(ctx, []byte("100"))
		}
		<-ctx.Done()
		return ctx.Err()
	}))
	<-saved
	<-saved
}

func ExampleOperator_ListCheckpoints() {
	client, operator := service()
	defer client.Close(ctx)
	consumeOrders(client)

	for _, c := range must(operator.ListCheckpoints(ctx, "orders")) {
		fmt.Println(c.Name, string(c.Value))
	}
	// Output:
	// orders:0 100
	// orders:1 100
}

func ExampleOperator_RestoreCheckpoints() {
	client, operator := service()
	defer client.Close(ctx)
	consumeOrders(client)

	earlier := []jobs.Checkpoint{{Name: "orders:0", Value: []byte("40")}, {Name: "orders:1", Value: []byte("55")}}
	err := operator.RestoreCheckpoints(ctx, earlier, func(name string, err error) { fmt.Println(name, err) })
	fmt.Println("all:", err)
	// Unordered output:
	// orders:0 <nil>
	// orders:1 <nil>
	// all: <nil>
}

func ExampleOperator_StepDown() {
	client, operator := service()
	defer client.Close(ctx)
	<-consume(client)

	former, err := operator.StepDown(ctx, "outbox", jobs.StepDownOptions{Cooldown: time.Minute})
	fmt.Println(former.Label, err)
	// Output: web-1 <nil>
}

func ExampleCopy() {
	from, to := memory.New(), memory.New()
	quiet := simba.WithLogger(slog.New(slog.DiscardHandler))
	client := must(simba.Open(ctx, from, quiet))
	must(client.OnceWith(ctx, "payments", "order-17", simba.OnceOptions{Keep: time.Hour}, succeed))
	client.Close(ctx)

	result := must(jobs.Copy(ctx, from, to, jobs.CopyOptions{Client: []simba.Option{quiet}}))
	fmt.Println("kept keys:", result.KeptKeys)

	client = must(simba.Open(ctx, to, quiet))
	defer client.Close(ctx)
	again := must(client.OnceWith(ctx, "payments", "order-17", simba.OnceOptions{Keep: time.Hour}, succeed))
	fmt.Println("has run again:", again.Ran)
	// Output:
	// kept keys: 1
	// has run again: false
}
