package failover

import (
	"flag"
	"os"
	"testing"
)

var updateDiagram = flag.Bool("update", false, "write the diagram of the table anew")

// TestDiagram checks the diagram that docs/internals/state-machines.md includes.
func TestDiagram(t *testing.T) {
	const path = "testdata/table.mmd"
	if *updateDiagram {
		if err := os.WriteFile(path, []byte(Table.Mermaid()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); string(got) != Table.Mermaid() {
		t.Errorf("%s differs from the table (%v); run this test and then those of docs with -update", path, err)
	}
}
