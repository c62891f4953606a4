package cron

import (
	"testing"
	"time"
)

func TestSkippedTimesGetAWarning(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, store virtualStore, ran *recording) {
		m := startMachine(t, store, ran, newFile(t), "* * * * * a\n")
		expectRuns(t, ran, time.Minute, "00:01 a")
		m.expectLog("skipped", 0)
		m.stop()
		time.Sleep(3 * time.Minute)
		m = startMachine(t, store, ran, m.file, "* * * * * a\n")
		expectRuns(t, ran, 30*time.Second, "00:04 a")
		m.expectLog("skipped=2", 1)
	})
}
