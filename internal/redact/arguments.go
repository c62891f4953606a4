// Package redact hides the passwords in the arguments of a command.
package redact

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/simba-go/simba/internal/redact/hide"
)

// redacted replaces a secret.
const redacted = "xxxxx"

// dsnPassword matches the password in USER:PASSWORD@tcp(HOST)/DATABASE, which may have any character.
var dsnPassword = regexp.MustCompile(`(?s)^[^:]*:(.+)@[\w.+-]*\(`)

// keywordPassword matches a password in PostgreSQL's form host=HOST password=SECRET, which allows
// more than [hide.Parameter]: spaces around the =, escapes, & and ;.
var keywordPassword = regexp.MustCompile(`(?s)(?:^|[\s=])\w*password\s*=\s*('(?:\\.|[^'\\])*'?|(?:\\.|\S)+)`)

// secretsInArgument match the secrets within an argument of a command, as their first group.
var secretsInArgument = []*regexp.Regexp{
	dsnPassword,
	regexp.MustCompile(`(?s)://[^:/?#]*:(.+)@`),
	regexp.MustCompile(`(?i)\b(?:nats|tls)://([^:/?#]+)@`), // a token
	regexp.MustCompile(`(?s)^[^:/]*:([^/].*)@`),            // the notation of MySQL's driver
	keywordPassword,
	hide.Parameter,
}

// Arguments hides the secrets of args in a text that may quote any of them, completely or in part.
// It finds a secret by what precedes it, so that a short one does not garble the rest of the text.
func Arguments(text string, args []string) string {
	for _, arg := range args {
		for _, pattern := range secretsInArgument {
			matches := pattern.FindAllStringSubmatchIndex(arg, -1)
			for i := len(matches) - 1; i >= 0; i-- { // one secret may precede the next
				start, end := matches[i][2], matches[i][3]
				before, secret := strings.ToValidUTF8(arg[max(start-4, 0):start], ""), arg[start:end]
				text = strings.ReplaceAll(text, before+secret, before+redacted)
				text = hideQuoted(text, escaped(before), escaped(secret))
			}
		}
	}
	return text
}

func escaped(s string) string {
	quoted := strconv.Quote(s)
	return quoted[1 : len(quoted)-1]
}

// hideQuoted replaces secret wherever it follows before, and its beginning at the end of a quotation.
func hideQuoted(text, before, secret string) string {
	if before == "" {
		return strings.ReplaceAll(text, secret, redacted)
	}
	parts := strings.SplitAfter(strings.ReplaceAll(text, before+secret, before+redacted), before)
	for i, part := range parts[1:] {
		n := 0
		for n < len(part) && n < len(secret) && part[n] == secret[n] {
			n++
		}
		if n > 0 && strings.HasPrefix(part[n:], `"`) {
			parts[i+1] = redacted + part[n:]
		}
	}
	return strings.Join(parts, "")
}
