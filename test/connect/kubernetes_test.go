package connect_test

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/internal/testkit/teststore"
)

// Like the real store, this one sends its first request when a session opens.
func init() {
	registry.Register(registry.Scheme{
		Names: []string{"kubernetes"},
		Usage: "kubernetes:NAMESPACE",
		Open: func(ctx context.Context, _ string) (registry.Store, error) {
			return ctx.Value(scriptKey{}).(*script), nil
		},
	})
}

func TestOutlastsOnlyTheRefusalsOfAStartingAPIServer(t *testing.T) {
	const kubernetes, second, forever = "kubernetes:app", time.Second, time.Hour
	denied, noTLS := backend.ErrPermission, tls.RecordHeaderError{Msg: "no TLS"}
	for name, c := range map[string]struct {
		url                     string
		outage, refusal, within time.Duration
		err                     error
	}{
		"a start":           {kubernetes, 100 * second, 20 * second, 135 * second, denied},
		"no role":           {kubernetes, 0, forever, 0, denied},
		"no role, a start":  {kubernetes, 100 * second, forever, 160 * second, denied},
		"no TLS":            {kubernetes, 0, forever, 0, noTLS},
		"a different store": {"scripted://db", 100 * second, forever, 115 * second, denied},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				clock, s := actor.NewGoClock(), &script{begun: time.Now()}
				s.Store = teststore.Refuse(memory.New(memory.WithClock(clock)), func(msg actor.Message) error {
					switch _, opens := msg.(*backend.OpenRequest); {
					case opens && time.Since(s.begun) < c.outage:
						return errors.New("no route")
					case opens && time.Since(s.begun) < c.outage+c.refusal:
						return c.err
					}
					return nil
				})
				ctx := context.WithValue(t.Context(), scriptKey{}, s)
				client, err := simba.Connect(ctx, c.url, simba.WithAwaitStore(), simba.WithClock(clock), s.log.option())
				if took := time.Since(s.begun); took > c.within {
					t.Errorf("took %v, want at most %v", took, c.within)
				}
				if err == nil {
					check(t, client.Close(t.Context()))
				}
				if c.refusal != forever {
					check(t, err)
				} else if !errors.Is(err, c.err) || errors.Is(err, context.Canceled) {
					t.Errorf("got %v, want %v", err, c.err)
				}
			})
		})
	}
}
