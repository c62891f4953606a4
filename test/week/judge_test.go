package week_test

// The judge knows the ledger, and what Simba tells its user. It knows nothing of sessions, notes or
// states of actors. Each of its rules has a file. Callers hold w.mu, except for those of
// judgeAtRest and judgeStates.

// judgeAtRest is called when nothing has happened for a while, so all that was due must be done.
// It reports false if the rest has ended meanwhile, for example because a partition moves.
func (w *world) judgeAtRest() bool {
	if w.judgeStates(true); !w.isAtRest() {
		return false
	}
	w.do(func() {
		w.judgeDueWork()
		w.judgeSilence()
		w.judgeGauges()
		w.judgeGivingUp()
		w.judgeSpread()
	})
	return true
}
