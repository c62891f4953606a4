//go:build unix

package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if label := os.Getenv(roleVariable); label != "" {
		exit(write(label, os.Args[1]))
	}
	goleak.VerifyTestMain(m)
}

// The demo runs with real processes, and in the end the second one has written the fenced row last.
func TestDemo(t *testing.T) {
	var out bytes.Buffer
	err := runDemo(&out, t.TempDir())
	t.Log("\n" + out.String())
	if err != nil {
		t.Fatal(err)
	}
	at := 0
	for _, want := range []string{
		"first process", "owns the lease", "about to write", "SIGSTOP", "second process", "owns the lease", "has written both rows",
		"SIGCONT", "first process", "is refused: fence: \"fenced 1\" refuses the stale token", "Valid() is false",
		"without a guard has the write of the first process", "fenced row has the write of the second process",
	} {
		next := strings.Index(out.String()[at:], want)
		if next < 0 {
			t.Fatalf("the output does not contain %q in the expected place", want)
		}
		at += next + len(want)
	}
}

func TestDemoGivesUpOnAHangingProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, began := &process{label: "second"}, time.Now()
		err := silent.awaitTakeover(func() error {
			if time.Since(began) > time.Hour {
				t.Fatal("the demo still waits after an hour")
			}
			return nil
		})
		if err == nil {
			t.Error("a process that never writes causes no error")
		}
	})
}
