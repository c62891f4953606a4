//go:build unix

package main

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/examples/share/internal/demo"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	if os.Getenv(demo.PathVariable) != "" {
		main()
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// TestDeploy runs the deployment, which fails if the partitions are not balanced after each step.
func TestDeploy(t *testing.T) {
	testtier.Long(t)
	svg := filepath.Join(t.TempDir(), "deployment.svg")
	var out strings.Builder
	err := demo.Deploy(&out, svg, open)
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
