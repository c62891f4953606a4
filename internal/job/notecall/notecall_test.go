package notecall

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/term"
)

// fakeContext keeps what an actor sends, and the timers that it starts.
type fakeContext struct {
	actor.Context
	sent   []*backend.NoteRequest
	timers []*fakeTimer
}

type fakeTimer struct {
	delay   time.Duration
	msg     actor.Message
	stopped bool
}

func (t *fakeTimer) Stop() bool {
	t.stopped = true
	return true
}

func (f *fakeContext) Self() actor.Ref    { return nil }
func (f *fakeContext) Now() actor.Instant { return 1 }

func (f *fakeContext) Send(_ actor.Ref, msg actor.Message) {
	f.sent = append(f.sent, msg.(*backend.NoteRequest))
}

func (f *fakeContext) After(d time.Duration, msg actor.Message) actor.Timer {
	timer := &fakeTimer{delay: d, msg: msg}
	f.timers = append(f.timers, timer)
	return timer
}

func (f *fakeContext) answer(call int) *backend.NoteAnswer {
	return &backend.NoteAnswer{ID: f.sent[call].ID, Held: true}
}

func setUp() (*Client, *fakeContext, *term.Term) {
	ctx := &fakeContext{}
	held := term.New("job", "me", 7, term.NewDeadline(ctx, actor.MaxInstant))
	return &Client{Timeout: 5 * time.Second, MinBackoff: time.Second}, ctx, held
}

func TestCallNamesTheLeaseOfItsTerm(t *testing.T) {
	c, ctx, held := setUp()
	note := backend.Note{Version: 3, Text: "text"}
	c.Send(ctx, held, note)
	want := backend.NoteRequest{
		Call:    backend.Call{ID: 1, Timeout: c.Timeout},
		Session: "me", Lease: backend.Lease{Name: "job", Token: 7}, Note: note,
	}
	if *ctx.sent[0] != want {
		t.Errorf("sent %+v, want %+v", *ctx.sent[0], want)
	}
}

func TestOnlyTheLastCallHasAnAnswerAndOnlyOne(t *testing.T) {
	c, ctx, held := setUp()
	c.Send(ctx, held, backend.Note{})
	c.Send(ctx, held, backend.Note{})
	if c.Take(ctx.answer(0)) != nil || c.Take(ctx.timers[0].msg) != nil || c.Take("other") != nil {
		t.Error("took a message that is not about the last call")
	}
	if !c.calling || c.Take(ctx.answer(1)) == nil {
		t.Error("did not take the answer to the last call")
	}
	if c.Take(ctx.answer(1)) != nil || c.calling || c.retry != nil || c.Take(ctx.timers[1].msg) != nil {
		t.Error("the call is still under way after its answer")
	}
}

func TestCallTimesOutUnlessItIsPaced(t *testing.T) {
	c, ctx, held := setUp()
	c.Send(ctx, held, backend.Note{})
	answer := c.Take(ctx.timers[0].msg)
	if ctx.timers[0].delay != c.Timeout || answer == nil || !errors.Is(answer.Err, ErrNoAnswer) {
		t.Errorf("the answer after %v is %+v", ctx.timers[0].delay, answer)
	}
	if c.Take(ctx.answer(0)) != nil {
		t.Error("took an answer after the timeout")
	}
	c.Paced = true
	c.Send(ctx, held, backend.Note{})
	if len(ctx.timers) != 1 {
		t.Error("a paced call has a timer")
	}
}

func TestBackoffDoublesUpToTheTimeoutUntilReset(t *testing.T) {
	c, ctx, _ := setUp()
	for range 4 {
		c.RetryLater(ctx, "retry")
	}
	if c.retry == nil || c.calling {
		t.Error("no retry is planned, or a call is under way")
	}
	c.Reset()
	if c.calling || c.retry != nil || !ctx.timers[3].stopped {
		t.Error("the retry is still planned after Reset")
	}
	c.RetryLater(ctx, "retry")
	var seconds []float64
	for _, timer := range ctx.timers {
		seconds = append(seconds, timer.delay.Seconds())
	}
	if want := []float64{1, 2, 4, 5, 1}; !slices.Equal(seconds, want) {
		t.Errorf("the pauses are %v seconds, want %v", seconds, want)
	}
}
