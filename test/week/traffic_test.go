package week_test

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"
)

// queueNames are the leases whose holders consume a queue.
var queueNames = []string{"outbox", "orders:0", "orders:1", "orders:2", "orders:3"}

// trafficAround makes sure that work is in progress at a time of the week, and that more follows.
func (w *world) trafficAround(at time.Duration) {
	w.at(max(0, at-3*time.Second), w.program.traffic)
	w.at(at+20*time.Second, w.program.traffic)
}

// traffic adds a message to two of the queues, and sends a webhook to two machines.
func (w *world) traffic() {
	w.do(func() {
		for range 2 {
			w.queues[queueNames[w.random(len(queueNames))]]++
		}
		close(w.queuesGrown)
		w.queuesGrown = make(chan struct{})

		p := piece{"webhooks", fmt.Sprint("payment-", len(w.webhooks))}
		w.webhooks = append(w.webhooks, p)
		w.tell("sender", "sends %v", p)
		w.sendWebhook(p)
		w.sendWebhook(p)
	})
}

// sendWebhook repeats a webhook until a replica has accepted it.
func (w *world) sendWebhook(p piece) {
	number, _ := strconv.Atoi(p.key[len("payment-"):])
	w.goroutines.Go(func() {
		patience := cmp.Or(w.Patience, 30*day)
		w.deliver(func(r *replica) error {
			hangUp := time.Now().Add(patience)
			ctx, cancel := context.WithCancel(context.WithValue(context.Background(), hangUpKey{}, hangUp))
			defer cancel()
			defer time.AfterFunc(patience, cancel).Stop()
			err := r.service.handleWebhook(ctx, p, number%customers)
			if ctx.Err() != nil {
				patience *= 2
			}
			if err != nil && w.Drain > 0 && time.Since(hangUp) >= w.Drain {
				r.do(func() { w.timeouts = append(w.timeouts, mishap{piece: p, by: r, at: hangUp.Add(w.Drain)}) })
			}
			return err
		})
	})
}

// hangUpKey is the key of the time at which the sender of a request gives up.
type hangUpKey struct{}

// deliver passes a request to replicas that are ready, until one has accepted it.
func (w *world) deliver(handle func(*replica) error) {
	for ; ; w.clock.sleep(w.renewInterval() / 2) {
		var over bool
		var ready []*replica
		w.do(func() { over, ready = w.over, w.readyReplicas() })
		if over {
			return
		}
		if len(ready) == 0 {
			continue
		}
		if r := ready[w.random(len(ready))]; handle(r) == nil && r.alive.Err() == nil {
			return
		}
	}
}

// burst orders so many mails within a minute that calls share batches, and a slow store falls behind.
type burst struct{ At time.Duration }

func (b burst) plan(w *world) {
	for _, at := range []time.Duration{b.At, b.At + time.Minute} {
		w.at(at, func() {
			w.do(func() {
				for range 40 {
					p := piece{"mails", strconv.Itoa(len(w.mails))}
					w.mails = append(w.mails, p)
					w.goroutines.Go(func() {
						w.deliver(func(r *replica) error { return r.service.sendMail(context.Background(), p) })
					})
				}
			})
		})
	}
}

func (w *world) random(n int) int { return int(w.clock.Random(int64(n))) }
