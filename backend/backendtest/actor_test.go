package backendtest

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/memory"
)

// withWatches configures the suite for an actor that passes each WatchRequest to handle.
func withWatches(handle func(*backend.WatchRequest)) Config {
	return Config{Patience: 2 * shortPatience, Open: func(tb testing.TB) Store {
		store := memory.NewActor(memory.NewModel(memory.Config{Wall: wall}))
		return Store{Driver: FromActor(tb, actor.BehaviorFunc(func(ctx actor.Context, msg actor.Message) {
			if request, ok := msg.(*backend.WatchRequest); ok {
				handle(request)
				return
			}
			store.Receive(ctx, msg)
		}))}
	}}
}

func TestActorMayIgnoreWatchRequest(t *testing.T) {
	for _, check := range checks() {
		if strings.HasPrefix(check.name, "Watch") {
			t.Run(check.name, func(t *testing.T) {
				t.Parallel()
				check.run(newSuite(t, withWatches(func(*backend.WatchRequest) {})))
			})
		}
	}
}

func TestMissingNotificationsAreFound(t *testing.T) {
	promised := withWatches(func(*backend.WatchRequest) {})
	promised.Notifies = true
	onlyAtFirst := withWatches(func(r *backend.WatchRequest) { r.ReplyTo.Tell(&backend.Freed{Names: r.Add}) })
	for name, config := range map[string]Config{"promised": promised, "only at first": onlyAtFirst} {
		found := false
		t.Run(name, func(t *testing.T) { found = runCheck(t, "WatchReportsReleases", config) != "" })
		if !found {
			t.Errorf("%s: the check has passed or was skipped", name)
		}
	}
}

// The actor of backend.Serve watches for one session, so two clients cannot share it.
func TestServedStoreNeedsNoPeer(t *testing.T) {
	config := Config{Notifies: true, Open: func(tb testing.TB) Store {
		return Store{Driver: FromActor(tb, memory.New().Behavior())}
	}}
	isSkipped := false
	t.Run("WatchReportsHandovers", func(t *testing.T) {
		defer func() { isSkipped = t.Skipped() }()
		watchReportsHandovers(newSuite(t, config))
	})
	if !isSkipped {
		t.Error("the check has run with one actor for two sessions")
	}
}
