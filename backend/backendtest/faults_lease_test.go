package backendtest

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/simba-go/simba/backend"
)

func leaseFaults() []fault {
	return []fault{{
		name:    "returns outcomes in another order",
		foundBy: []string{"AcquireAnswersForEachName", "LargestBatch", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				return d.Store.Acquire(ctx, session, slices.Sorted(slices.Values(names)), mode)
			}
		},
	}, {
		name:    "returns no holder for a name that was not won",
		foundBy: []string{"AcquireAnswersForEachName", "AllOrNone", "InspectReturnsTheHolder", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				for i := range outcomes {
					outcomes[i].Holder = backend.Holder{Name: outcomes[i].Name}
				}
				return outcomes, err
			}
		},
	}, {
		name:    "always takes all names or none",
		foundBy: []string{"AcquireAnswersForEachName", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, _ backend.Mode) ([]backend.Outcome, error) {
				return d.Store.Acquire(ctx, session, names, backend.AllOrNone)
			}
		},
	}, {
		name:    "gives a new token for a lease that the session owns already",
		foundBy: []string{"AcquireAgainKeepsTheToken", "AcquireAgainUnderContention", "AllOrNone", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				d.mu.Lock()
				defer d.mu.Unlock()
				for _, name := range names {
					_ = d.Store.Release(ctx, session, []backend.Lease{{Name: name, Token: d.currentToken(name)}})
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
		},
	}, {
		name:    "takes a part of the names for all or none",
		foundBy: []string{"AllOrNone", "AllOrNoneUnderContention", "LargestBatch", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, _ backend.Mode) ([]backend.Outcome, error) {
				return d.Store.Acquire(ctx, session, names, backend.Each)
			}
		},
	}, {
		name:    "releases leases from before if all or none takes none",
		foundBy: []string{"AllOrNone", modelCheck},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				outcomes, err := d.Store.Acquire(ctx, session, names, mode)
				if mode == backend.AllOrNone && slices.ContainsFunc(outcomes, func(o backend.Outcome) bool { return !o.Won }) {
					for i, o := range outcomes {
						if o.Won {
							_ = d.Store.Release(ctx, session, []backend.Lease{{Name: o.Name, Token: o.Token}})
							outcomes[i] = backend.Outcome{Name: o.Name, Holder: backend.Holder{Name: o.Name}}
						}
					}
				}
				return outcomes, err
			}
		},
	}, {
		name: "repeats tokens after a release",
		foundBy: []string{"TokensRise", "ReleaseComparesTheToken", "CloseFreesEverything", "ExpiryFreesEverything",
			"ExpiryIsNeverEarly", "OneWinner", "OneOwnerAtATime", modelCheck},
		inject: constantToken,
	}, {
		name:    "releases a lease with any token",
		foundBy: []string{"ReleaseComparesTheToken", "ReleaseTakesMany", "RepeatedReleaseKeepsAWin", modelCheck},
		inject: func(d *faultyStore) {
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				leases = slices.Clone(leases)
				for i := range leases {
					leases[i].Token = d.currentToken(leases[i].Name)
				}
				return d.Store.Release(ctx, session, leases)
			}
		},
	}, {
		name:    "releases leases of other sessions",
		foundBy: []string{"ReleaseComparesTheSession", "ExpiredReleasesNothing", "UnknownSessionHasExpired", modelCheck},
		inject: func(d *faultyStore) {
			d.release = func(ctx context.Context, _ string, leases []backend.Lease) error {
				for _, l := range leases {
					h, err := d.Store.Inspect(ctx, []string{l.Name})
					if err == nil {
						err = d.Store.Release(ctx, h[0].Session, []backend.Lease{l})
					}
					if err != nil {
						return err
					}
				}
				return nil
			}
		},
	}, {
		name:    "returns an error for a release by a session that has ended",
		foundBy: []string{"ClosedIsFinal", "ExpiredReleasesNothing", "UnknownSessionHasExpired", modelCheck},
		inject: func(d *faultyStore) {
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				if _, err := d.Store.Acquire(ctx, session, nil, backend.Each); err != nil {
					return err
				}
				return d.Store.Release(ctx, session, leases)
			}
		},
	}, {
		name:    "releases only the first lease",
		foundBy: []string{"ReleaseTakesMany", "LargestBatch", "RevisionChangesWithTheLeases", modelCheck},
		inject: func(d *faultyStore) {
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				return d.Store.Release(ctx, session, leases[:min(1, len(leases))])
			}
		},
	}, {
		name:    "stops releasing at a lease that is not the session's",
		foundBy: []string{"ReleaseTakesMany", modelCheck},
		inject: func(d *faultyStore) {
			d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
				for _, l := range leases {
					if d.currentToken(l.Name) != l.Token {
						return nil
					}
					if err := d.Store.Release(ctx, session, []backend.Lease{l}); err != nil {
						return err
					}
				}
				return nil
			}
		},
	}, {
		name:    "ignores the case of names",
		foundBy: []string{"NamesAreExact", modelCheck},
		inject:  func(d *faultyStore) { mapNames(d, strings.ToLower) },
	}, {
		name:    "truncates names",
		foundBy: []string{"NamesAreExact"},
		inject:  func(d *faultyStore) { mapNames(d, func(name string) string { return name[:min(127, len(name))] }) },
	}, {
		name:    "treats an underscore in names as a wildcard",
		foundBy: []string{"NamesAreExact"},
		inject: func(d *faultyStore) {
			mapNames(d, func(name string) string { return strings.ReplaceAll(name, "x", "_") })
		},
	}, {
		name:    "inspects one page",
		foundBy: []string{"LargestBatch"},
		inject: func(d *faultyStore) {
			d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
				all, err := d.Store.Inspect(ctx, names)
				return all[:min(len(all), 1024)], err
			}
		},
	}, {
		name:    "lists one page in a renewal",
		foundBy: []string{"LargestBatch"},
		inject: func(d *faultyStore) {
			d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
				r, err := d.Store.Renew(ctx, session, known, full)
				r.Leases = r.Leases[:min(len(r.Leases), 1024)]
				return r, err
			}
		},
	}, {
		name:    "frees one page of a closed session",
		foundBy: []string{"LargestBatch"},
		inject: func(d *faultyStore) {
			d.closeSession = func(ctx context.Context, session string) error {
				if r, _ := d.Store.Renew(ctx, session, 0, true); len(r.Leases) > 1000 {
					return d.Store.Release(ctx, session, r.Leases[:1000])
				}
				return d.Store.CloseSession(ctx, session)
			}
		},
	}, {
		name:    "accepts at most 999 names",
		foundBy: []string{"LargestBatch"},
		inject: func(d *faultyStore) {
			d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
				if len(names) > 999 {
					return nil, errors.New("too many SQL variables")
				}
				return d.Store.Acquire(ctx, session, names, mode)
			}
		},
	}}
}

// constantToken makes a store in which every lease has the same token.
func constantToken(d *faultyStore) {
	const token = 7
	d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
		outcomes, err := d.Store.Acquire(ctx, session, names, mode)
		for i, o := range outcomes {
			if o.Won {
				outcomes[i].Token = token
			}
			if o.Holder.Held {
				outcomes[i].Holder.Token = token
			}
		}
		return outcomes, err
	}
	d.renew = func(ctx context.Context, session string, known uint64, full bool) (backend.Renewal, error) {
		r, err := d.Store.Renew(ctx, session, known, full)
		for i := range r.Leases {
			r.Leases[i].Token = token
		}
		return r, err
	}
	d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
		leases = slices.Clone(leases)
		for i := range leases {
			if leases[i].Token == token {
				leases[i].Token = d.currentToken(leases[i].Name)
			}
		}
		return d.Store.Release(ctx, session, leases)
	}
	d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
		holders, err := d.Store.Inspect(ctx, names)
		for i := range holders {
			if holders[i].Held {
				holders[i].Token = token
			}
		}
		return holders, err
	}
}

// mapNames makes a store that replaces each name by another one.
func mapNames(d *faultyStore, other func(string) string) {
	mapped := func(names []string) []string {
		result := make([]string, len(names))
		for i, name := range names {
			result[i] = other(name)
		}
		return result
	}
	d.acquire = func(ctx context.Context, session string, names []string, mode backend.Mode) ([]backend.Outcome, error) {
		outcomes, err := d.Store.Acquire(ctx, session, mapped(names), mode)
		for i := range outcomes {
			outcomes[i].Name = names[i]
			if !outcomes[i].Won {
				outcomes[i].Holder.Name = names[i]
			}
		}
		return outcomes, err
	}
	d.release = func(ctx context.Context, session string, leases []backend.Lease) error {
		leases = slices.Clone(leases)
		for i := range leases {
			leases[i].Name = other(leases[i].Name)
		}
		return d.Store.Release(ctx, session, leases)
	}
	d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
		holders, err := d.Store.Inspect(ctx, mapped(names))
		for i := range names {
			holders[i].Name = names[i]
		}
		return holders, err
	}
}

func inspectFaults() []fault {
	return []fault{{
		name:    "returns holders without their tokens",
		foundBy: []string{"InspectReturnsTheHolder", modelCheck},
		inject: func(d *faultyStore) {
			d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
				holders, err := d.Store.Inspect(ctx, names)
				for i := range holders {
					holders[i].Token = 0
				}
				return holders, err
			}
		},
	}, {
		name:    "returns one holder for a repeated name",
		foundBy: []string{"InspectKeepsTheOrder", modelCheck},
		inject: func(d *faultyStore) {
			d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
				once := make(map[string]bool)
				for _, name := range names {
					once[name] = true
				}
				return d.Store.Inspect(ctx, slices.Sorted(maps.Keys(once)))
			}
		},
	}, {
		name:    "does not list leases in byte order",
		foundBy: []string{"InspectKeepsTheOrder", modelCheck},
		inject: func(d *faultyStore) {
			d.inspect = func(ctx context.Context, names []string) ([]backend.Holder, error) {
				holders, err := d.Store.Inspect(ctx, names)
				if len(names) == 0 {
					slices.SortFunc(holders, func(a, b backend.Holder) int {
						return cmp.Or(cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(b.Name, a.Name))
					})
				}
				return holders, err
			}
		},
	}}
}
