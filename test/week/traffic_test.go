package week_test

import (
	"context"
	"fmt"
	"strconv"
	"time"
)

// queueNames are the leases whose holders consume a queue.
var queueNames = []string{"outbox", "orders:0", "orders:1", "orders:2", "orders:3"}

// trafficAround makes sure that work is in progress at a time of the week, and that more follows.
func (w *world) trafficAround(at time.Duration) {
	w.at(max(0, at-3*time.Second), w.traffic)
	w.at(at+20*time.Second, w.traffic)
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
		for !w.deliver(p, number%customers) {
			w.clock.sleep(w.renewInterval() / 2)
		}
	})
}

// deliver passes a webhook to any replica that is ready, and reports whether the sender is done.
func (w *world) deliver(p piece, customer int) (done bool) {
	var ready []*replica
	w.do(func() { done, ready = w.over, w.readyReplicas() })
	if done || len(ready) == 0 {
		return done
	}
	r := ready[w.random(len(ready))]
	return r.service.handleWebhook(context.Background(), p, customer) == nil && r.alive.Err() == nil
}

func (w *world) random(n int) int { return int(w.clock.Random(int64(n))) }
