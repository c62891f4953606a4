package main

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// timedCall is a request that a store has answered.
type timedCall struct {
	Request     string // such as "Acquire"
	Took, Limit time.Duration
	Err         string
}

// callCounts sums up calls.
type callCounts struct {
	All          int
	Failed       int // have returned an error, or have reached their limit
	Slowest      timedCall
	FirstFailure timedCall
}

func (c *callCounts) add(call timedCall) {
	c.All++
	if call.Err != "" || call.Took >= call.Limit {
		c.Failed++
		c.FirstFailure = cmp.Or(c.FirstFailure, call)
	}
	if call.Took > c.Slowest.Took {
		c.Slowest = call
	}
}

// timedStore reports each call of a store. A client's events cover only some kinds of calls.
type timedStore struct {
	store  backend.Store
	report func(timedCall)
}

// WritesAreCostly implements [backend.CostlyStore].
func (s timedStore) WritesAreCostly() bool {
	costly, ok := s.store.(backend.CostlyStore)
	return ok && costly.WritesAreCostly()
}

// Behavior implements [backend.Store].
func (s timedStore) Behavior() actor.Behavior {
	return teststore.Wrap(s.store, func(ctx actor.Context, msg actor.Message, store actor.Behavior) {
		store.Receive(ctx, s.withTimer(msg))
	}).Behavior()
}

// withTimer returns a copy of a request whose answer passes a [callTimer]. Other messages stay the
// same. Reflection covers all kinds of requests, because each embeds a [backend.Call].
func (s timedStore) withTimer(msg actor.Message) actor.Message {
	if _, isRequest := msg.(interface{ Check(string) error }); !isRequest {
		return msg
	}
	original := reflect.ValueOf(msg).Elem()
	request := reflect.New(original.Type())
	request.Elem().Set(original)
	call := request.Elem().FieldByName("Call").Addr().Interface().(*backend.Call)
	call.ReplyTo = &callTimer{
		Ref: call.ReplyTo, report: s.report, begun: time.Now(),
		call: timedCall{Request: strings.TrimSuffix(original.Type().Name(), "Request"), Limit: call.Timeout},
	}
	return request.Interface()
}

// callTimer passes an answer on to its receiver, and reports the call.
type callTimer struct {
	actor.Ref
	report func(timedCall)
	begun  time.Time
	call   timedCall
}

func (t *callTimer) Tell(answer actor.Message) {
	t.call.Took = time.Since(t.begun)
	err, _ := reflect.ValueOf(answer).Elem().FieldByName("Err").Interface().(error)
	if err != nil && !errors.Is(err, context.Canceled) { // Close cancels the calls that it does not need
		t.call.Err = err.Error()
	}
	t.report(t.call)
	t.Ref.Tell(answer)
}
