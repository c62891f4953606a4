package crontab

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// This file reads just enough of the shell's syntax for warnings.
var (
	quotedText   = regexp.MustCompile(`\\.|"(\\.|[^"\\])*"|'[^']*'`)
	commentStart = regexp.MustCompile(`(^|[\s;&])#+\s*`)
	bareName     = regexp.MustCompile(`^\w[\w.+-]*$`)
	// plainWrappers look for the program that follows them in the same PATH.
	plainWrappers = strings.Fields(`if then else do ! exec env nice ionice nohup setsid time timeout chronic flock`)
)

// cutComment splits a command at the start of its comment, and empties all quoted text.
func cutComment(command string) (code, comment string) {
	command = quotedText.ReplaceAllString(command, `""`)
	if at := commentStart.FindStringIndex(command); at != nil {
		return command[:at[0]], command[at[1]:]
	}
	return command, ""
}

// SearchedPrograms returns the words that the command looks up in its PATH. It may miss some.
func (j *Job) SearchedPrograms() (programs []string) {
	code, _ := cutComment(j.Command)
	for _, simple := range separator.Split(setting.ReplaceAllString(code, ""), -1) {
		for i, word := range strings.Fields(simple) {
			isWrapper := slices.Contains(plainWrappers, path.Base(word))
			if i > 0 && !isWrapper && wrapperArgument.MatchString(word) {
				continue
			}
			if bareName.MatchString(word) {
				programs = append(programs, word)
			}
			if !isWrapper {
				break
			}
		}
	}
	return programs
}
