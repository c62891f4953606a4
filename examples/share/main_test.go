//go:build unix

package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv(pathVariable) != "" {
		main()
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// TestDeploy runs the deployment, which fails if the partitions are not balanced after each step.
func TestDeploy(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
	svg := filepath.Join(t.TempDir(), "deployment.svg")
	var out strings.Builder
	err := deploy(&out, svg)
	t.Log(out.String())
	if err != nil {
		t.Fatal(err)
	}
	figure, err := os.ReadFile(svg)
	if err != nil {
		t.Fatal(err)
	}
	if err := xml.Unmarshal(figure, new(struct{})); err != nil {
		t.Errorf("the figure is not valid: %v", err)
	}
}

// A partition that is free for a moment has moved once, and only if another process gets it.
func TestMoves(t *testing.T) {
	d := &deployment{}
	for _, owners := range []string{"..a", "aba", ".ba", "aa.", "aab"} {
		d.rows = append(d.rows, row{owners: owners + strings.Repeat(".", partitions-len(owners))})
	}
	if got := d.moves(); got != 2 {
		t.Errorf("%d moves, want 2", got)
	}
}
