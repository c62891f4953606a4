package crontab

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// shellToken matches a word with its quotes, or an operator.
	shellToken = regexp.MustCompile(`(?:` + quotedText.String() + "|[^\\s;&|()`'\"])+|[;&|()`]")
	// beforeScript matches the words before the script of an inner shell.
	beforeScript = regexp.MustCompile(`(?:^|[ /])(?:` +
		`(?:ba|da|a|k|z)?sh(?: [-+]\w*[oO] \w+| [-+]\S+)* -[a-zA-Z]*c[a-zA-Z]*(?: [-+]\w*[oO] \w+| -\S+)*|` +
		`su(?: \S+)* (?:-[flmpP]*c|--command)|` +
		`flock(?: -\S+| [\d.]+)* \S+ (?:-c|--command))$`)
	// remotePrograms run their arguments with the variables of a different machine or container.
	remotePrograms = strings.Fields("ssh docker docker-compose podman podman-compose nerdctl kubectl oc lxc incus")
)

// maxShellWords limits the words in which beforeScript looks for a shell.
const maxShellWords = 16

// A simpleCommand collects the words of one program call, such as "bash -c", while a line is
// scanned. They tell whether the next word is a script.
type simpleCommand struct {
	words    []string // quoted text is replaced by "", so that it cannot match beforeScript
	isRemote bool     // one of the words is in remotePrograms
}

func (c *simpleCommand) add(word string) {
	c.words = append(c.words, quotedText.ReplaceAllString(word, `""`))
	c.isRemote = c.isRemote || slices.Contains(remotePrograms, path.Base(word))
}

// expectsScript reports whether the next word is the script of a shell with the job's variables.
func (c *simpleCommand) expectsScript() bool {
	return !c.isRemote && beforeScript.MatchString(strings.Join(c.words[max(len(c.words)-maxShellWords, 0):], " "))
}

// withInnerScripts turns each script in single quotes, as that of bash -c, into further commands.
func withInnerScripts(command string) string {
	var current simpleCommand
	var outer []simpleCommand // around the open parentheses and backquotes
	inBackquotes := false
	return shellToken.ReplaceAllStringFunc(command, func(token string) string {
		if token == "`" {
			inBackquotes = !inBackquotes
		}
		switch {
		case token == "(", token == "`" && inBackquotes:
			outer, current = append(outer, current), simpleCommand{}
		case (token == ")" || token == "`") && len(outer) > 0:
			outer, current = outer[:len(outer)-1], outer[len(outer)-1]
		case token == ";", token == "&", token == "|":
			current = simpleCommand{}
		case token[0] == '\'' && current.expectsScript():
			current.add(token)
			return "; " + withInnerScripts(quotedText.ReplaceAllStringFunc(token, withoutSingleQuotes))
		default:
			current.add(token)
		}
		return token
	})
}

// withoutSingleQuotes returns what an inner shell gets for a match of quotedText.
func withoutSingleQuotes(text string) string {
	if text == `\'` {
		return "'"
	}
	if text[0] == '\'' {
		return text[1 : len(text)-1]
	}
	return text
}
