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
	setting = regexp.MustCompile(`(?is)^(?:.{0,3}|true|false)$`)
)

// HidingVariables returns a function that calls hide, and also hides the values of those variables
// whose names mean a secret. env has the form of [os.Environ].
func HidingVariables(hide func(string) string, env []string) func(string) string {
	var secrets []string
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if secretName.MatchString(name) && !locationName.MatchString(name) && !setting.MatchString(value) {
			secrets = append(secrets, value)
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
