// Package notestore reads and writes the notes of a client's jobs (ADRs 51 and 54).
//
//   - A note's actor ([NewNote]) locks one note, and changes it by compare-and-swap. [NewAmend] uses
//     it for a single change.
//   - The batcher ([NewBatcher]) is one actor for each client, between those actors and the store. It
//     queues their calls in two lanes (lane.go), combines them (batch.go), and removes the notes that
//     have expired (sweeper.go). It also has the client's [throttle.Throttle].
//
// Permits, the members of groups and the list of jobs call the store directly.
package notestore
