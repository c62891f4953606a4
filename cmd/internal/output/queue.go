package output

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// queueLimit is the size of a queue, in bytes, from which it drops all lines.
	queueLimit = 4 << 20
	// pacedLimit is the size from which a paced line waits. The rest is kept for the other lines.
	pacedLimit = 256 << 10
	// stallTime is how long a destination may take for one line before it counts as blocked.
	stallTime = 3 * time.Second
)

// A Queue writes lines in the background, so that a blocked destination does not block its callers.
// Each write is passed on in one piece, and in order. It is safe for concurrent use.
type Queue struct {
	to   io.Writer
	lost func(lines int)

	mu       sync.Mutex
	progress sync.Cond // a line was written, or the destination is blocked
	lines    [][]byte  // the first one is being written
	size     int       // of lines
	since    time.Time // when that write began
	dropped  int
	finished bool
}

// NewQueue returns a queue for a destination. If it has dropped lines, it calls lost when it has
// room again. lost may call Write.
func NewQueue(to io.Writer, lost func(lines int)) *Queue {
	q := &Queue{to: to, lost: lost}
	q.progress.L = &q.mu
	return q
}

// Write adds a line, or drops it if the queue is full. It never waits or fails.
func (q *Queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.add(line, queueLimit)
	return len(line), nil
}

// Paced returns a writer for output of any size. It waits for a destination that is slow, and drops
// lines only if that is blocked.
func (q *Queue) Paced() io.Writer { return pacedWriter{q} }

type pacedWriter struct{ queue *Queue }

// Write implements [io.Writer].
func (w pacedWriter) Write(line []byte) (int, error) {
	q := w.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	q.awaitSize(pacedLimit)
	if !q.finished {
		q.add(line, queueLimit/2)
	}
	return len(line), nil
}

// Finish waits until all lines are written, or the destination is blocked. Further paced lines are
// discarded, because a background process may never stop writing them.
func (q *Queue) Finish() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.finished = true
	q.awaitSize(0)
}

// awaitSize waits until the queue has at most size bytes, or is blocked. The caller holds mu.
func (q *Queue) awaitSize(size int) {
	for q.size > size && time.Since(q.since) < stallTime {
		q.progress.Wait()
	}
}

// add adds a line, unless the queue has more than limit bytes. The caller holds mu.
func (q *Queue) add(line []byte, limit int) {
	if q.size > limit {
		q.dropped++
		return
	}
	q.lines = append(q.lines, bytes.Clone(line))
	q.size += len(line)
	if len(q.lines) == 1 {
		q.since = time.Now()
		go q.drain()
	}
}

// drain writes lines until there are none.
func (q *Queue) drain() {
	stalled := time.AfterFunc(stallTime, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.progress.Broadcast()
	})
	defer stalled.Stop()
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.lines) > 0 {
		line := q.lines[0]
		q.mu.Unlock()
		_, _ = q.to.Write(line) // a closed log must not disturb the callers
		if dropped := q.takeDropped(len(line)); dropped > 0 {
			q.lost(dropped)
		}
		q.mu.Lock()
		q.lines[0] = nil
		q.lines = q.lines[1:]
		q.size -= len(line)
		q.since = time.Now()
		stalled.Reset(stallTime)
		q.progress.Broadcast()
	}
}

// takeDropped returns and resets the number of dropped lines, if there is room for a report of them
// once the written bytes are gone.
func (q *Queue) takeDropped(written int) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.size-written > pacedLimit {
		return 0
	}
	dropped := q.dropped
	q.dropped = 0
	return dropped
}
