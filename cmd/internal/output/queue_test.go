package output

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A slowLog calls wait before each write.
type slowLog struct {
	text bytes.Buffer
	wait func()
}

func (l *slowLog) Write(p []byte) (int, error) {
	l.wait()
	return l.text.Write(p)
}

func TestQueueLosesNothingToASlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &slowLog{wait: func() { time.Sleep(time.Second) }}
		q := NewQueue(log, func(lines int) { t.Errorf("%d lines are lost", lines) })
		var want strings.Builder
		for i := range 100 {
			line := fmt.Sprintf("%100000d\n", i)
			want.WriteString(line + "message\n")
			fmt.Fprint(q.Paced(), line)
			before := time.Now()
			fmt.Fprintln(q, "message")
			if time.Since(before) > 0 {
				t.Error("a message has waited")
			}
		}
		q.Finish()
		if log.text.String() != want.String() {
			t.Errorf("got %d bytes, want %d in their order", log.text.Len(), want.Len())
		}
	})
}

func TestQueueCountsWhatABlockedReaderMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblocked := make(chan struct{})
		log := &slowLog{wait: func() { <-unblocked }}
		var q *Queue
		q = NewQueue(log, func(lines int) { fmt.Fprint(q, lines, " lost") })
		start := time.Now()
		for range 100 {
			fmt.Fprintf(q.Paced(), "%100000s\n", "output")
		}
		fmt.Fprintln(q, "message")
		q.Finish()
		if took := time.Since(start); took != stallTime {
			t.Errorf("the caller has waited for %v", took)
		}
		close(unblocked)
		synctest.Wait()
		got := log.text.String()
		if want := fmt.Sprintf("message\n%d lost", 100-strings.Count(got, "output")); !strings.HasSuffix(got, want) {
			t.Errorf("the log ends with %q, want %q", got[len(got)-30:], want)
		}
	})
}
