//go:build unix

package tutorials_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/internal/testkit/testprocess"
	"github.com/simba-go/simba/internal/testkit/testtier"
)

// This test replaces go mod tidy, which needs a network for the tests of all dependencies. It also
// resolves the link to the clone, because Go would compile all of Simba again under a different path.
func TestProgramOfTheReadme(t *testing.T) {
	testtier.Core(t)
	followReadme(t, readme, `go mod edit -replace "github.com/simba-go/simba=$(cd ../simba && pwd -P)"
		cp ../simba/go.sum . && go list -mod=mod -deps . >/dev/null`)
}

func TestProgramOfTheReadmeWithTidy(t *testing.T) {
	testtier.Long(t)
	followReadme(t, readme, "go mod tidy")
}

const readme = "../../README.md"

// followReadme builds the program of a README in an empty folder, and runs two replicas of it.
func followReadme(t *testing.T, path, tidy string) {
	program, setUp, request := readmeSteps(t, path)
	folder := folderBesideClone(t)
	check(t, os.WriteFile(filepath.Join(folder, "main.go"), []byte(program), 0o600))
	setUp, _, found := strings.Cut(setUp, "go run .") // go run would not pass a signal on
	if !found {
		t.Fatalf("the README does not run the program:\n%s", setUp)
	}
	shell(t, folder, strings.Replace(setUp, "go mod tidy", tidy, 1)+"go build -o replica .")

	start := func() *testprocess.Process {
		cmd := exec.Command(filepath.Join(folder, "replica"))
		cmd.Dir = folder
		return testprocess.Start(t, cmd)
	}
	const started, elected, sent = "waiting for 03:00", "elected name=invoices", "sending the invoices"
	first := start()
	awaitLog(t, first, elected)
	second := start()
	awaitLog(t, second, started)

	shell(t, folder, request)
	awaitLog(t, first, sent)
	if log := second.Stderr.String(); strings.Contains(log, elected) || strings.Contains(log, sent) {
		t.Errorf("the second replica works too:\n%s", log)
	}

	first.Signal(os.Interrupt)
	check(t, first.Wait())
	awaitLog(t, first, "STOPPED") // a handover, so the second one need not wait for an expiry
	awaitLog(t, second, elected)
	second.Signal(os.Interrupt)
	check(t, second.Wait())
}

// readmeSteps returns the README's first Go code, and the two blocks of commands that follow it.
func readmeSteps(t *testing.T, path string) (program, setUp, request string) {
	text, err := os.ReadFile(path)
	check(t, err)
	var blocks []string
	for _, match := range instruction.FindAllStringSubmatch(string(text), -1) {
		if language := match[2]; language == "go" || language == "sh" && len(blocks) > 0 {
			blocks = append(blocks, match[3])
		}
	}
	if len(blocks) < 3 || !strings.HasPrefix(blocks[0], "package main\n") {
		t.Fatalf("got %q, want a whole program and two blocks of commands", blocks)
	}
	return blocks[0], blocks[1], blocks[2]
}

// folderBesideClone returns an empty folder from which ../simba is this repository.
func folderBesideClone(t *testing.T) string {
	clone, err := filepath.Abs("../..")
	check(t, err)
	home := t.TempDir()
	check(t, os.Symlink(clone, filepath.Join(home, "simba")))
	folder := filepath.Join(home, "reader")
	check(t, os.Mkdir(folder, 0o700))
	return folder
}

func awaitLog(t *testing.T, p *testprocess.Process, text string) {
	t.Helper()
	testprocess.Eventually(t, "the log has "+text, func() bool { return strings.Contains(p.Stderr.String(), text) })
}
