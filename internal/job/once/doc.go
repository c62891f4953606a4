// Package once has the actor of one call of Once ([New], ADR 51).
//
//	once.go      the actor, and the steps of a key
//	table.go     its states
//	throttle.go  tells the client's throttle when the call waits for the store
//	read.go      finds out whether the key is complete
//	record.go    records a success
//	notes.go     the notes that belong to a key
//	basic.go     reaches them on a store without extended notes
//	growth.go    warns of many permanent keys
package once
