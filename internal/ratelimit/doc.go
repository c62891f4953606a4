// Package ratelimit limits the rate of calls for each key, across all processes. ADR 66 has the
// design.
//
// A key has a debt, which each call raises by one step, and which time pays off. A call may pass while
// the debt is at most the credit of its [Rate] (the generic cell rate algorithm). The store keeps the
// time at which the debt is paid, in a note that expires soon after that.
//
// One actor ([New]) serves all limiters of a client:
//
//	rate.go     a rate and its checks
//	limiter.go  the actor and its messages
//	key.go      the calls that wait for one key, and what the process knows of its debt
//	plan.go     decides which of those calls pass, and when
//	round.go    locks the key, reads its note, and writes the new debt with the release
//
// # Why the rate holds
//
// Only the holder of a key's lease can write its note, and it has read the note under that lease. A
// call passes only after the store has confirmed the write that counts it. A crash or a lost answer
// can therefore waste a turn, but cannot add one. Other processes only raise the debt, so a debt that
// this process knows is enough to refuse a call without the store.
package ratelimit
