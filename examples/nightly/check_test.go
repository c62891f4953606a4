package main

import (
	"context"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	_ "github.com/simba-go/simba/internal/testkit/testseed/rapidseed"
	"github.com/simba-go/simba/simbatest"
)

// Each invoice fits into the drain, but two of them do not.
func TestDeploymentsSendEachInvoiceOnce(t *testing.T) {
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		sent, sendings := map[string]bool{}, 0
		return simbatest.Spec{
			Faults: []simbatest.Fault{simbatest.Deploy},
			Period: 15 * time.Second,
			Start: func(_ context.Context, p *simbatest.Process) error {
				job := invoiceEach(p.Client, func(ctx context.Context, key string) error {
					err := p.Effect("send "+key, func() error {
						sent[key] = true
						sendings++
						return nil
					})
					select {
					case <-time.After(15 * time.Second):
						return err
					case <-ctx.Done():
						return ctx.Err()
					}
				})
				_, err := p.Schedule("invoices", simba.Rate(24*time.Hour), job, simba.Reliable())
				return err
			},
			Always: func() error {
				if sendings > len(sent) {
					return fmt.Errorf("%d sendings for %d invoices", sendings, len(sent))
				}
				return nil
			},
			Eventually: func() error {
				if len(sent) < len(customers) {
					return fmt.Errorf("only %d invoices are sent", len(sent))
				}
				return nil
			},
		}
	})
}
