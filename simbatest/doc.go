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
// The task m.run is ordinary code, which sends a letter each minute. Its database is a fake with a
// fence.Guard; example_test.go has both. If your code takes a client, pass it a.Client.
//
//   - Go cannot stop goroutines, so Crash and Pause stop your code only at [Process.Effect]. A fake
//     may call them between two writes.
//   - Time starts at midnight UTC on Saturday, 1 January 2000, which is a tick of most cron
//     expressions.
//   - Renewals cost about 10 s of computing time for a week. For a weekly job, sleep until shortly
//     before its tick, and only then start the cluster.
//   - The first process to contend leads. Call AwaitTerm before the next one starts.
//   - Events at the same instant happen in any order. Call synctest.Wait after time.Sleep, before
//     you check a result; otherwise the race detector reports the read.
//   - t.Parallel belongs before synctest.Test.
//
// docs/testing.md explains Check and its limits. The package pgtest lets Check run SQL on a real
// PostgreSQL.
package simbatest
