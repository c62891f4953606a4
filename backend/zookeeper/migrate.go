package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/withholding"
)

// MigrateURL creates or updates the namespace at a URL, and waits as [Store.Migrate] does.
// While a process of format 1 has a session, the error matches [backend.ErrVersion]. It is safe to
// interrupt, to repeat and to run concurrently.
func MigrateURL(ctx context.Context, url string, options backend.MigrateOptions) (backend.Migration, error) {
	servers, storeOptions, err := parseURL(url)
	if err != nil {
		return backend.Migration{}, fmt.Errorf("simba: zookeeper: %w: %w", ErrURL, err)
	}
	storeOptions.usePasswordOf(ctx)
	s, err := newStore(servers, storeOptions)
	if err != nil {
		return backend.Migration{}, fmt.Errorf("simba: zookeeper: %w", err)
	}
	defer s.closeWithin(ctx)
	steps, err := s.migrate(ctx, options)
	return backend.Migration{Steps: steps}, s.wrapErr(err)
}

// Migrate brings the nodes up to date, and waits while an empty namespace withholds leases; see
// [backend.MigrateOptions]. That takes 17 seconds, or [Options.MaxLease]. It is safe at any time.
func (s *Store) Migrate(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{})
	return s.wrapErr(err)
}

// MigrateNew is like [Store.Migrate], but declares that no client has ever used the namespace, so that
// it grants leases immediately. See [backend.MigrateOptions.New] for when that is safe.
func (s *Store) MigrateNew(ctx context.Context) error {
	_, err := s.migrate(ctx, backend.MigrateOptions{New: true})
	return s.wrapErr(err)
}

// migrationStep is a change that can be repeated.
type migrationStep struct {
	text string
	run  func() error
}

func (s *Store) migrate(ctx context.Context, options backend.MigrateOptions) (done []string, err error) {
	r, err := s.reader(ctx)
	if err != nil {
		return nil, err
	}
	steps, err := s.planMigration(ctx, r.client, options.New)
	if err != nil {
		return nil, err
	}
	for _, step := range steps {
		if !options.DryRun {
			if err := step.run(); err != nil {
				return done, err
			}
		}
		done = append(done, step.text)
	}
	return done, withholding.Await(ctx, options, s.withheldByDefault)
}

// planMigration compares the nodes with those that this client needs.
func (s *Store) planMigration(ctx context.Context, cl *client, isNew bool) (steps []migrationStep, err error) {
	if err := syncServer(ctx, cl, s.tree.root); err != nil && !errors.Is(err, zk.ErrNoNode) {
		return nil, err
	}
	if err := s.refuseFormat1(ctx, cl); err != nil {
		return nil, err
	}
	record, err := s.readFormat(ctx, cl)
	if err != nil {
		return nil, err
	}
	formatSteps, err := currentFormat.Steps(record.data)
	if err != nil {
		return nil, err
	}
	missing, err := s.missingNodes(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, node := range missing {
		steps = append(steps, migrationStep{"create the node " + node, func() error { return s.createNamespace(ctx, cl) }})
	}
	old, err := s.namesOfFormat1(ctx, cl)
	if err != nil {
		return nil, err
	}
	if len(old) > 0 {
		steps = append(steps, migrationStep{fmt.Sprintf("delete the expired leases of format 1 (%d)", len(old)),
			func() error { return s.view(cl, 0).removeEntries(ctx, old, nil) }})
	}
	for _, text := range formatSteps {
		steps = append(steps, migrationStep{text, func() error { return s.recordFormat(ctx, cl, record) }})
	}
	info, err := s.readNamespace(ctx, cl)
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return nil, err
	}
	if isNew && !info.declared {
		steps = append(steps, migrationStep{"declare the namespace " + backend.StepDeclaresNew,
			func() error { return s.declareNew(ctx, cl) }})
	}
	return steps, nil
}

// namesOfFormat1 returns the names that have an entry of format 1. Its token can be greater than
// those of entries that are added behind it, so the node of the name must be created anew.
func (s *Store) namesOfFormat1(ctx context.Context, cl *client) (old []string, err error) {
	names, err := childNodes(ctx, cl, s.tree.leases())
	if err != nil {
		return nil, err
	}
	states, err := s.view(cl, 0).readEntries(ctx, names)
	for _, state := range states {
		if slices.ContainsFunc(state.entries, func(e entry) bool { return e.node == e.session }) {
			old = append(old, state.name)
		}
	}
	return old, err
}

// recordFormat replaces a record by currentFormat, unless another migration has replaced it.
func (s *Store) recordFormat(ctx context.Context, cl *client, old formatRecord) error {
	_, err := do(ctx, cl, func(c *zk.Conn) (*zk.Stat, error) {
		return c.Set(s.tree.sessions(), currentFormat.Encode(), old.version)
	})
	if errors.Is(err, zk.ErrBadVersion) {
		err = s.checkFormat(ctx, cl)
	}
	return err
}
