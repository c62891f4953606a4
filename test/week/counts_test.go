//go:build !before_063c87be

package week_test

import (
	"context"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

func (l exchangingLink) Behavior() actor.Behavior { return backend.ServeCounting(l) }

func (l exchangingLink) Count(ctx context.Context, counts []backend.Count) ([]backend.CountResult, error) {
	return call(ctx, l.link, func(ctx context.Context) ([]backend.CountResult, error) { return l.store.Count(ctx, counts) })
}

func (l exchangingLink) ListTallies(ctx context.Context, cursor string) (backend.TallyPage, error) {
	return call(ctx, l.link, func(ctx context.Context) (backend.TallyPage, error) { return l.store.ListTallies(ctx, cursor) })
}
