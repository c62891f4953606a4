package cas

import "github.com/simba-go/simba/backend"

var _ backend.CostlyStore = (*Store)(nil)

// WritesAreCostly implements [backend.CostlyStore]. Each note takes a separate request.
func (s *Store) WritesAreCostly() bool { return true }
