package crontab

import (
	"regexp"
	"strings"
)

var (
	// quoteOrComment matches an escape, quoted text, or a comment.
	quoteOrComment = regexp.MustCompile(quotedText.String() + `|(^|[\s;&])#.*`)
	// reference matches an escape, or the expansion of the variable in its group.
	reference = regexp.MustCompile(`\\.|\$\{?([A-Za-z_]\w*)`)
	// definition matches the start of NAME=VALUE, for NAME or read NAME. One of its groups is the name.
	definition = regexp.MustCompile(`\b(\w+)=|\b(?:for|read(?:\s+-r)?)\s+(\w+)`)
	commandEnd = regexp.MustCompile(`;|&&|\|\|`)
)

// ExpandedVariables returns the variables that the command expands before it has set them, each
// once. It may miss some.
func (j *Job) ExpandedVariables() (names []string) {
	code := quoteOrComment.ReplaceAllStringFunc(withInnerScripts(j.Command), func(text string) string {
		if text[0] == '"' {
			return text
		}
		return " "
	})
	known := map[string]bool{}
	for _, simple := range commandEnd.Split(code, -1) {
		for _, m := range reference.FindAllStringSubmatch(simple, -1) {
			if name := m[1]; name != "" && !known[name] {
				names, known[name] = append(names, name), true
			}
		}
		for _, m := range definition.FindAllStringSubmatch(simple, -1) {
			known[strings.Join(m[1:], "")] = true
		}
	}
	return names
}
