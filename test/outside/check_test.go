package outside

import (
	"context"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/simbatest"
)

// database is what the service needs. Both a real one and simbatest.Conn implement it.
type database interface {
	Get(key string) (int, error)
	Put(key string, value int) error
}

// issueInvoice is the code under test. Its caller holds a lock.
func issueInvoice(db database) error {
	last, err := db.Get("invoice")
	if err != nil {
		return err
	}
	return db.Put("invoice", last+1)
}

func TestInvoices(t *testing.T) {
	simbatest.Check(t, func(*rapid.T) simbatest.Spec {
		var db simbatest.KV[int]
		return simbatest.Spec{
			Start: func(ctx context.Context, p *simbatest.Process) error {
				return p.WithLock(ctx, "invoices", func(ctx context.Context, t *simba.Term) error {
					return issueInvoice(db.Fenced(p, t.Name(), t.Token()))
				})
			},
			Always: func() error {
				if issued := db.History("invoice"); len(issued) != db.Value("invoice") {
					return fmt.Errorf("a number was issued twice: %v", issued)
				}
				return nil
			},
		}
	})
}
