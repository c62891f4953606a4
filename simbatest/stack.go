package simbatest

import (
	"bytes"
	"runtime"
	"sync"

	"github.com/simba-go/simba/internal/task"
)

// traceBuffer has room for about 50 frames.
type traceBuffer [16 << 10]byte

var traceBuffers = sync.Pool{New: func() any { return new(traceBuffer) }}

// inspectCaller returns [goroutineID] and [sqlCallOf] from one stack trace, which is the
// most expensive part of an effect.
func inspectCaller() (goroutine uint64, call sqlCall) {
	buffer := traceBuffers.Get().(*traceBuffer)
	defer traceBuffers.Put(buffer)
	trace := buffer[:runtime.Stack(buffer[:], false)]
	return task.GoroutineOf(trace), sqlCallOf(trace)
}

// goroutineID returns the id of the calling goroutine, or 0 if its stack trace has an unknown form.
func goroutineID() uint64 {
	var trace [32]byte
	return task.GoroutineOf(trace[:runtime.Stack(trace[:], false)])
}

// sqlCall says which locks database/sql holds for the caller of an effect.
type sqlCall uint8

const (
	noSQLLock    sqlCall = iota
	sqlStatement         // of a transaction, a connection or rows; the end of a context waits for it
	sqlCommit            // only the connection's Close waits for it
)

// sqlCallOf says for what database/sql has called the driver whose trace this is.
func sqlCallOf(trace []byte) sqlCall {
	for line := range bytes.Lines(trace) {
		method, ok := bytes.CutPrefix(line, []byte("database/sql.(*"))
		if !ok {
			continue
		}
		if bytes.HasPrefix(method, []byte("Tx).Commit")) {
			return sqlCommit
		}
		switch receiver, _, _ := bytes.Cut(method, []byte(")")); string(receiver) {
		case "Tx", "Stmt", "Rows", "Conn":
			return sqlStatement
		}
	}
	return noSQLLock
}
