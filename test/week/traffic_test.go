package week_test

import (
	"context"
	"fmt"
	"slices"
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
		for {
			var s *service
			var over bool
			w.do(func() { s, over = w.anyService(), w.over })
			if over || s != nil && s.handleWebhook(context.Background(), p, number%customers) == nil && s.alive.Err() == nil {
				return
			}
			w.clock.sleep(w.renewInterval() / 2)
		}
	})
}

// anyService is the load balancer. It returns nil if no replica is ready. The caller holds w.mu.
func (w *world) anyService() *service {
	ready := slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool {
		return r.service == nil || r.running.Err() != nil
	})
	if len(ready) == 0 {
		return nil
	}
	return ready[w.random(len(ready))].service
}

func (w *world) random(n int) int { return int(w.clock.Random(int64(n))) }
