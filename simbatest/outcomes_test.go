package simbatest

import (
	"context"
	"io"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestSummaryNamesEffectsThatNeverSucceeded(t *testing.T) {
	start := func(_ context.Context, p *Process) error {
		for _, result := range []error{io.EOF, nil, io.EOF} {
			_ = p.Effect("read", func() error { return result })
		}
		_ = p.Effect("write 1", func() error { return io.ErrShortWrite })
		return nil
	}
	setup := func(*rapid.T) Spec {
		return Spec{Start: start, Always: func() error { return nil }, Faults: []Fault{Crash}}
	}
	got := runSweep(t, setup, budget{first: 1, surveyed: maxFinite}).summary()
	if !strings.Contains(got, "has succeeded: write 1 -> short write") || strings.Contains(got, "read ->") {
		t.Errorf("want only the write in the summary:\n%s", got)
	}
}
