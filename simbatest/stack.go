package simbatest

import (
	"bytes"
	"runtime"
	"strconv"
	"sync"
)

// traceBuffer has room for about 50 frames.
type traceBuffer [16 << 10]byte

var traceBuffers = sync.Pool{New: func() any { return new(traceBuffer) }}

// inspectCaller returns [goroutineID] and [calledUnderSQLLock] from one stack trace, which is the
// most expensive part of an effect.
func inspectCaller() (goroutine uint64, underSQLLock bool) {
	buffer := traceBuffers.Get().(*traceBuffer)
	defer traceBuffers.Put(buffer)
	trace := buffer[:runtime.Stack(buffer[:], false)]
	return parseGoroutineID(trace), calledUnderSQLLock(trace)
}

// goroutineID returns the id of the calling goroutine, or 0 if its stack trace has an unknown form.
func goroutineID() uint64 {
	var trace [32]byte
	return parseGoroutineID(trace[:runtime.Stack(trace[:], false)])
}

func parseGoroutineID(trace []byte) uint64 {
	digits, _, _ := bytes.Cut(bytes.TrimPrefix(trace, []byte("goroutine ")), []byte(" "))
	id, _ := strconv.ParseUint(string(digits), 10, 64)
	return id
}

// calledUnderSQLLock reports whether a trace is that of a driver that database/sql has called for a
// transaction, or for rows. A commit is not among them: the end of a context does not wait for it.
func calledUnderSQLLock(trace []byte) bool {
	for line := range bytes.Lines(trace) {
		if method, ok := bytes.CutPrefix(line, []byte("database/sql.(*")); ok {
			switch receiver, _, _ := bytes.Cut(method, []byte(")")); string(receiver) {
			case "Tx", "Stmt", "Rows":
				return !bytes.HasPrefix(method, []byte("Tx).Commit"))
			}
		}
	}
	return false
}
