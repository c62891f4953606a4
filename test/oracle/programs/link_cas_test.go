package programs_test

import (
	"context"

	"github.com/simba-go/simba/backend/cas"
)

// A casLink is a store with compare-and-swap behind a network.
type casLink struct {
	*cas.Memory
	network *network
}

func (l casLink) Get(ctx context.Context, key string) (cas.Entry, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return cas.Entry{}, err
	}
	return l.Memory.Get(ctx, key)
}

func (l casLink) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return nil, err
	}
	return l.Memory.List(ctx, prefix)
}

func (l casLink) ListPage(
	ctx context.Context, prefix, cursor string, limit int,
) ([]cas.Entry, string, error) {
	if err := l.network.pass(ctx, read); err != nil {
		return nil, "", err
	}
	return l.Memory.ListPage(ctx, prefix, cursor, limit)
}

func (l casLink) Put(ctx context.Context, key string, value []byte, version string) (string, error) {
	if err := l.network.pass(ctx, write); err != nil {
		return "", err
	}
	return l.Memory.Put(ctx, key, value, version)
}

func (l casLink) Delete(ctx context.Context, key, version string) error {
	if err := l.network.pass(ctx, write); err != nil {
		return err
	}
	return l.Memory.Delete(ctx, key, version)
}
