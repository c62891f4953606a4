package main

import (
	"log"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
)

// roleVariable makes the test program run the example.
const roleVariable = "SIMBA_EXAMPLE_TUTORIAL"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		log.SetOutput(os.Stdout)
		main()
		return
	}
	m.Run()
}

var reportLine = regexp.MustCompile(`report of (\S+), attempt (\d+)`)

func nextReport(t *testing.T, p *testprocess.Process) (tick, attempt string) {
	t.Helper()
	for {
		if match := reportLine.FindStringSubmatch(p.Line()); match != nil {
			return match[1], match[2]
		}
	}
}

func TestSecondReplicaRepeatsTheKilledRun(t *testing.T) {
	t.Setenv("SIMBA_STORE", "sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	t.Setenv("SIMBA_LEASE", "1s")
	first := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	killed, _ := nextReport(t, first)
	second := testprocess.Start(t, testprocess.Self(roleVariable+"=1"))
	first.Signal(os.Kill)
	if tick, attempt := nextReport(t, second); tick != killed || attempt != "2" {
		t.Errorf("the second replica runs attempt %s of %s, want attempt 2 of %s", attempt, tick, killed)
	}
}
