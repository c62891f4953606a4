// Package hide removes secrets and control characters from texts of any origin, such as the error of a job.
package hide

import (
	"regexp" //deterministic:ignore a match depends on the text only
	"strings"
)

// Parameter matches parameters whose names suggest a secret, in the query of a URL or in the key=value notation of a driver.
var Parameter = regexp.MustCompile(`(?i)[a-z_-]*(?:pass|pwd|secret|token|key)[a-z_-]*=('(?:\\.|[^'\\])*'|'[^']*'|[^&\s;]+)`)

// anyURL matches a URL, whose password may contain spaces and quotes.
var anyURL = regexp.MustCompile(`(?i)\b[a-z][a-z0-9+.-]*://(?:[^\s:/@"]*:[^@/\n]{1,64}@)?[^\s"` + "`]+")

// dsnLogin matches USER:PASSWORD@ in a DSN of MySQL, whose user may be empty.
const dsnLogin = `(?:[^\s:"']+:\S+|:[^\s"']+)@`

// secrets match what Text hides after the URLs, in this order. A final group named keep stays.
var secrets = []*regexp.Regexp{
	// A DSN of MySQL. Unless it names a usual network, only its database tells it from other text.
	regexp.MustCompile(dsnLogin + `(?:tcp[46]?|unix)\([^)]*\)`),
	regexp.MustCompile(dsnLogin + `[\w.+-]*\([^)]*\)(?P<keep>/)`),
	regexp.MustCompile(`[\w.-]+:[^\s"']+@(?:tcp|unix)?(?P<keep>/\w)`),
	// A value in double quotes, also in JSON.
	regexp.MustCompile(`(?i)[a-z_-]*(?:pass|pwd|secret|token)[a-z_-]*(?:=|"\s*:\s*)"(?:\\.|[^"\\])*"`),
	// Credentials of HTTP.
	regexp.MustCompile(`(?i)\b(?:authorization:? *\[?(?:basic|bearer) +[^\s"\]]+|bearer [\w.~+/=-]{16,})`),
	Parameter,
}

// Text hides all URLs, and all parameters and headers that look like secrets.
func Text(text string) string { return hideSecrets(anyURL.ReplaceAllString(text, hidden)) }

const hidden = "[hidden]"

func hideSecrets(text string) string {
	for _, secret := range secrets {
		text = secret.ReplaceAllString(text, hidden+"${keep}")
	}
	return text
}

var (
	// link matches a URL for a browser. Its groups are the scheme, the host and the rest.
	link = regexp.MustCompile(`(?is)^(https?://)([^/?#]*)(.*)`)
	// signature matches a parameter with which a link grants access.
	signature = regexp.MustCompile(`(?i)\b[a-z_-]*(?:sig|signature|credential)=[^&\s;]+`)
)

// ExceptLinks is like [Text], but keeps URLs with http or https, without their credentials. It is
// for texts that a person has written for others to read.
func ExceptLinks(text string) string {
	return hideSecrets(anyURL.ReplaceAllStringFunc(text, func(url string) string {
		m := link.FindStringSubmatch(url)
		if m == nil {
			return hidden
		}
		scheme, rest := m[1], m[2]+m[3]
		// A password with a slash looks like a port and a path.
		if at := strings.LastIndex(rest, "@"); at >= 0 && strings.ContainsAny(m[2], ":@") {
			rest = hidden + rest[at:]
		}
		return scheme + signature.ReplaceAllString(ExceptLinks(rest), hidden)
	}))
}
