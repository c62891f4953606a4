package ratelimit_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/simba-go/simba/simbatest"
)

func TestQuotaHoldsInTheChecksOfUsers(t *testing.T) {
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		sent := 0
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				if p.Limiter("mail", 1, 365*24*time.Hour, 2).Allow(ctx, "alice") != nil {
					return nil
				}
				return p.Effect("send", func() error { sent++; return nil })
			},
			Always: func() error {
				if sent > 2 {
					return fmt.Errorf("%d mails were sent", sent)
				}
				return nil
			},
		}
	})
}
