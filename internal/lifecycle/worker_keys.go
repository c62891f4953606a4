package lifecycle

import "time"

// During Close, the key of a worker begins its drain later than its run is cancelled: when a key
// without a Drain would be cancelled. For a worker with the context of the run's term, that can be as
// late as the end of that term. So the term is extended, or the key would drain beside the next
// leader's run.

// TrackWorkerKey notes that a worker of f makes a call of Once with a Drain, until done is called.
//
// If f is a key within a run, the end of the run's term does not reach the worker's context. Its key
// is then noted only if it began before Close and its Drain fits into a term. Any other goes on like
// a key without a Drain, even beyond that term.
func (g *Registry) TrackWorkerKey(f *Function, key Resource) (done func()) {
	_, lease := g.config.Granted()
	if f.Leads == nil && g.Closing.Err() == nil && drainOf(key) < lease {
		f = g.runOf(f)
	}
	if f == nil || f.Leads == nil {
		return func() {}
	}
	f.workerKeys.Store(key, nil)
	return func() { f.workerKeys.Delete(key) }
}

// runOf returns the task or run for which f works, or nil.
func (g *Gate) runOf(f *Function) *Function {
	for range maxDepth {
		if f == nil || f.Leads != nil {
			return f
		}
		f = g.originOf(f.Context)
	}
	return nil
}

// ExtendForWorkerKeys is for a run, which may be nil, that is cancelled now and would keep its term
// for the time usual. It lets the keys of its workers begin their drains by then, and returns by how
// much the term must be extended: by the same time again, but not beyond the moment at which Close
// frees its lease. A handover that began before Close gets no extension.
func (g *Registry) ExtendForWorkerKeys(run *Function, usual time.Duration) time.Duration {
	if run == nil || g.Closing.Err() == nil {
		return 0
	}
	var extension time.Duration
	for key := range run.workerKeys.Range {
		extension = g.TimeLeft(2*usual) - usual
		if extension <= 0 {
			return 0
		}
		time.AfterFunc(usual, key.(Resource).Stop)
	}
	return extension
}
