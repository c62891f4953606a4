package main

import (
	"fmt"
	"strings"

	"github.com/simba-go/simba/tools/internal/repo"
)

// manual returns the completions and the man pages, both from the output of the program.
func manual(program, version string) (files, error) {
	all := make(files)
	for shell, name := range map[string]string{"bash": "simba", "zsh": "_simba", "fish": "simba.fish", "powershell": "simba.ps1"} {
		script, err := repo.Run(".", nil, program, "completion", shell)
		if err != nil {
			return nil, err
		}
		all["completions/"+shell+"/"+name] = []byte(script + "\n")
	}
	return all, addPages(all, program, version, nil, "Run commands in one place at a time")
}

// addPages adds the page of a command, and those of the subcommands that its help lists.
func addPages(all files, program, version string, command []string, summary string) error {
	help, err := repo.Run(".", nil, program, append(command, "--help")...)
	if err != nil {
		return err
	}
	name := strings.Join(append([]string{"simba"}, command...), "-")
	page := fmt.Appendf(nil, ".TH %s 1 \"\" \"Simba %s\"\n.SH NAME\n%s \\- %s\n.SH DESCRIPTION\n.nf\n", strings.ToUpper(name), version, name, roff(summary))
	section := ""
	lines := strings.Split(help, "\n")
	for i, line := range lines {
		if isTitle(lines, i) {
			section = line
			page = fmt.Appendf(page, ".SH %s\n.nf\n", strings.ToUpper(strings.TrimSuffix(line, ":")))
			continue
		}
		page = fmt.Appendf(page, "\\&%s\n", roff(line))
		sub, summary, listed := strings.Cut(strings.TrimSpace(line), "  ")
		if listed && listsCommands(section, command) && strings.HasPrefix(line, "  ") && sub != "help" && sub != "completion" {
			if err := addPages(all, program, version, append(command[:len(command):len(command)], sub), strings.TrimSpace(summary)); err != nil {
				return err
			}
		}
	}
	all["man/man1/"+name+".1"] = page
	return nil
}

// isTitle reports whether a line of the help begins a section, such as "Flags:".
func isTitle(lines []string, i int) bool {
	line := lines[i]
	return i > 0 && lines[i-1] == "" && strings.HasSuffix(line, ":") && !strings.HasPrefix(line, " ") && len(line) < 30
}

func listsCommands(section string, command []string) bool {
	switch section {
	case "", "Usage:", "Examples:", "Details:", "Flags:", "Flags of every command:", "Exit codes:":
		return false
	}
	return section == "Commands:" || len(command) == 0
}

var roff = strings.NewReplacer(`\`, `\e`, `-`, `\-`, `'`, `\(aq`).Replace
