package command

import (
	"errors"
	"log/slog"
	"os/exec"
	"regexp"
	"strings"

	"github.com/simba-go/simba/cmd/internal/exit"
)

// listItem matches an element of a list in JSON or YAML. It allows variables, but no other
// substitutions, because those could nest quotes.
const listItem = `("([^"$\x60]|\$+\w|\$+\{[\w./:-]+\})*"|'[^']*'|[\w./:-]+)`

var (
	// dockerKeyword matches a check that starts as in a Dockerfile or a Compose file.
	dockerKeyword = regexp.MustCompile(`^(CMD|CMD-SHELL|NONE)(\s+[^\s(]|$)`)
	// failingList matches a list that starts with no command, or is an invalid call of test(1).
	failingList = regexp.MustCompile(strings.Join([]string{
		`^\[("[\w./]|'[\w./]|CMD|NONE|[\w./-]+,\s)`,           // no space after [
		`^\[\s+(` + listItem + `,\s+)+` + listItem + `\s*\]$`, // no operator
		`^\[\s+(` + listItem + `,\s*)*` + listItem + `\]$`,    // no space before ]
	}, "|"))
	// passingList matches a list that test(1) takes for one constant word, which is always true.
	passingList = regexp.MustCompile("^\\[\\s+(\"[^\"$`]+\",?)+\\s+\\]$")
	// keepsFailure matches the parts of a line that cannot hide the failure of its first command.
	keepsFailure = regexp.MustCompile(`\\.|"(\\.|[^"\\])*"|'[^']*'|>&|&&|\|\|\s*exit\s+[1-9]$`)
)

// checkNotation refuses a health check in Docker's notation that can never pass. It only warns if
// the shell may still exit with 0, as for "CMD-SHELL cd /app; ./check". It does not look for
// other mistakes, such as a missing program.
func checkNotation(check string, log *slog.Logger) error {
	const problem = "--health-cmd is in Docker's notation, which the shell does not understand: " +
		"want only the command, such as 'redis-cli ping', without CMD, CMD-SHELL or a list; for NONE, leave the flag out"
	check = strings.TrimSpace(check)
	keyword := dockerKeyword.FindStringSubmatch(check)
	firstFails := failingList.MatchString(check) || keyword != nil && !isInPath(keyword[1])
	hasFurtherCommands := strings.ContainsAny(keepsFailure.ReplaceAllString(check, ""), ";|&\n")
	switch {
	case firstFails && !hasFurtherCommands:
		return exit.Usagef(problem)
	case firstFails, passingList.MatchString(check):
		log.Warn("simba: " + problem)
	}
	return nil
}

// checkHealthShell refuses a health check on a machine without the shell, such as a distroless image.
func checkHealthShell(shell string) error {
	if !isInPath(shell) {
		return exit.Usagef("--health-cmd needs the shell %s, which this machine lacks: use an image with a shell, or leave the flag out", shell)
	}
	return nil
}

func isInPath(program string) bool {
	_, err := exec.LookPath(program)
	return err == nil || errors.Is(err, exec.ErrDot)
}
