// Package ratelimit limits the rate of calls for each key, across all processes. ADR 66 has the
// design.
//
// The store keeps the number of calls that a key has used, and the key regains one in each step of its
// [Rate]. A call may pass while that number stays within the burst. Package counter carries out the
// counts, and one actor ([New]) decides what to ask it for all limiters of a client:
//
//	rate.go     a rate and its checks
//	limiter.go  the actor and its messages
//	key.go      what the process knows of a key
//	calls.go    the calls that do not wait for a turn
//	waiters.go  the calls that wait, and their turns
//	booking.go  when turns are booked, and given back
//	local.go    the share of the process while the store fails
//
// # Why the rate holds
//
// A call passes only after the store has confirmed that it has counted it, and only soon after its turn.
// A crash or a lost answer can therefore waste a turn, but cannot add one.
package ratelimit
