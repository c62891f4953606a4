package output

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// secretName matches the name of a variable that may have a secret.
	secretName = regexp.MustCompile(`(?i)pass|secret|token|credential|_pwd|(?:^|_|api|access)key(?:$|_)|(?:^|_)auth(?:$|_)`)
	// locationName matches the name of a variable that only says where a secret is.
	locationName = regexp.MustCompile(`(?i)(?:file|path|dir|sock)$`)
	// setting matches a value that is too common to be a secret. Its mask would garble other text.
	setting = regexp.MustCompile(`(?i)^(?:.{0,3}|true|false)$`)
	// amount matches a variable with a number, such as MAX_TOKENS=4096, unless that may be a password.
	amount = regexp.MustCompile(`(?i)^\w*(?:token|key|auth)\w*=\d{1,6}$`)
)

// HidingVariables returns a function that calls hide, and also hides the values of those variables
// whose names mean a secret. env has the form of [os.Environ].
func HidingVariables(hide func(string) string, env []string) func(string) string {
	var secrets []string
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if !secretName.MatchString(name) || locationName.MatchString(name) || amount.MatchString(variable) {
			continue
		}
		for line := range strings.Lines(value) { // a log gets one line at a time
			if line = strings.TrimSpace(line); !setting.MatchString(line) {
				secrets = append(secrets, line)
			}
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one may be a part of the next
	return func(text string) string {
		for _, secret := range secrets {
			text = strings.ReplaceAll(text, secret, "xxxxx")
		}
		return hide(text)
	}
}
