// Package simbatest tests what your code does when the leader crashes, loses its connection to the
// store, or is paused.
//
// [Check] lets rapid search for faults that break your properties. To inject faults by hand, use [New].
//
// A [Cluster] is a store in memory with any number of processes, and a [Process] is a client to which
// a test can inject faults. Tests run within [testing/synctest.Test]: time is virtual, also for the
// code under test, so no test waits for a lease to expire.
//
//	func TestNextLeaderContinues(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			cluster := simbatest.New(t)
//			a, b := cluster.Start("a"), cluster.Start("b")
//			m := mailer{db: &database{}}
//			a.Run("mailer", m.run)
//			a.AwaitTerm("mailer")
//			b.Run("mailer", m.run)
//
//			time.Sleep(150 * time.Second) // takes no real time; a sends the letters 1, 2 and 3
//			a.Crash()
//			b.AwaitTerm("mailer")
//			if sent := m.db.sent(); !slices.Equal(sent, []int{1, 2, 3, 4}) {
//				t.Errorf("sent %v", sent)
//			}
//		})
//	}
//
// docs/testing.md and docs/testing-fakes.md explain both, and their limits. The package pgtest lets
// Check run SQL on a real PostgreSQL.
package simbatest
