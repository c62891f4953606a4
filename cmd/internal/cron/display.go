package cron

import (
	"regexp"
	"slices"
	"strings"

	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/internal/redact"
)

// displayed returns a command on one line, without control characters and recognizable passwords.
func displayed(command string) string {
	return listing.Printable(strings.Join(strings.Fields(withoutPasswords(command)), " "))
}

// withoutPasswords hides the secrets that it recognizes in a command, which is a best effort.
func withoutPasswords(command string) string {
	command = hideMatches(command, passwordRules)
	command = redact.Arguments(command, strings.Fields(command))
	// These come last, because they could hide the start of a URL, by which its password is found.
	return hideMatches(command, nameRules)
}

// A secretRule finds one kind of secret in a command.
type secretRule struct {
	pattern *regexp.Regexp // its first group is the secret
	// except, unless nil, reports whether a match only looks like a secret.
	except func(before, secret string) bool
}

const (
	// shellValue matches an argument, or its rest after an option.
	shellValue = `(?:"[^"]*"|'[^']*'|[^\s"';&|]+)`
	// untilOption matches the arguments of a program up to the space before one of its options.
	untilOption = `(?:\s(?:"[^"]*"|'[^']*'|[^|;&])*?)??\s`
)

// valueAfter returns a pattern for the value that follows a prefix.
func valueAfter(prefix string) *regexp.Regexp {
	return regexp.MustCompile(prefix + `(` + shellValue + `)`)
}

// passwordRules find the passwords that are usual in crontabs.
var passwordRules = []secretRule{
	{pattern: valueAfter(`\b(?:mysql|mariadb)[^|;&]*?\s-p`), except: isOptionOfFind},
	{pattern: valueAfter(`\b(?:redis|valkey)-cli` + untilOption + `(?:-a|--pass)\s+`)},
	{pattern: valueAfter(`\bmongo(?:sh|dump|restore|export|import|files|stat|top)?` + untilOption + `-p[\s=]*`)},
	{pattern: valueAfter(`\bsshpass(?:\s+-v|\s+-P\s*` + shellValue + `)*\s+-p\s*`)},
	{pattern: valueAfter(`\bcurl\b[^|;&]*?\s(?:-u|--user)\s*["']?[^\s:]+:`)},
	{pattern: valueAfter(`\bcurl\b[^|;&]*?\s-[fkLsS]+u\s*["']?[^\s:]+:`)},
	{pattern: valueAfter(`(?i:(?:pass|pwd|secret|token|cli_auth)\w*=)`)},
	{pattern: regexp.MustCompile(`(?i)key[a-z_-]*=('[^'\s]*')`)},
	{pattern: valueAfter(`(?i:--password\s+)+`)},
	{pattern: valueAfter(`(?i:\bbearer\s+)+`)},
}

var optionsOfFind = strings.Fields("-path -perm -print -print0 -printf -prune")

// isOptionOfFind recognizes "find /backups/mysql -print". Any other path with mysql may be a
// program that takes a password.
func isOptionOfFind(before, secret string) bool {
	return slices.Contains(optionsOfFind, "-p"+strings.TrimRight(secret, ")`")) &&
		strings.Contains(before[strings.LastIndexAny(before, "|;&")+1:], "find ")
}

const (
	// secretWord matches the end of a name that means a secret. A key alone is more often the name
	// of something, as in sort --key.
	secretWord = `(?:pass(?:word|wd|phrase)?|pwd|secret|token|auth(?:orization)?|credentials?|cookie|signature|` +
		`(?:api|access|secret|[a-z0-9][-_])key)`
	// secretHeader matches such a header up to its secret.
	secretHeader = `[\w-]*` + secretWord + `:`
	authScheme   = `\s*(?:(?:basic|bearer|token)\s+)?`
	headerOption = `(?:\s-[a-z]*H|--header)[\s=]*`
)

// nameRules find the values of headers and options whose names mean a secret, for any program.
var nameRules = []secretRule{
	// Without an option or a space, a header looks like the task in "artisan auth:clear-resets".
	{pattern: regexp.MustCompile(`(?i)(?:` + headerOption + `"` + secretHeader + `|"` + secretHeader + `\s)` +
		authScheme + `((?:\\[^"]|[^"\\])+)`)},
	{pattern: regexp.MustCompile(`(?i)(?:` + headerOption + `'` + secretHeader + `|'` + secretHeader + `\s)` +
		authScheme + `([^']+)`)},
	{pattern: regexp.MustCompile(`(?i)(?:` + headerOption + `|\sx-)` + secretHeader + `((?:\\ |` + shellValue + `)+)`)},
	{
		pattern: regexp.MustCompile(`(?i)(?:^|[\s"'])(?:--[\w-]*|-)` + secretWord + `(?:=|\s+)` +
			`("[^"]*"|'[^']*'|[^\s"';&|<>-][^\s"';&|]*)`),
		except: isAfterSwitch,
	},
}

var (
	switchName  = regexp.MustCompile(`(?i)^--(?:no|skip|ask)-|bypass$`)
	redirection = regexp.MustCompile(`^\d[<>]`)
)

// isAfterSwitch recognizes options without a value, as in "pg_dump --no-password shop".
func isAfterSwitch(before, secret string) bool {
	before = strings.TrimRight(before, " \t")
	return switchName.MatchString(before[strings.LastIndexAny(before, " \t")+1:]) || redirection.MatchString(secret)
}

// maxContext limits the text before a secret that the exception of a rule reads.
const maxContext = 500

// hideMatches replaces each secret that a rule finds. All rules see the whole command, because
// the match of one may pass over the secret of another.
func hideMatches(command string, rules []secretRule) string {
	isSecret := make([]bool, len(command))
	for _, rule := range rules {
		for _, m := range rule.pattern.FindAllStringSubmatchIndex(command, -1) {
			start, end := m[2], m[3]
			if rule.except == nil || !rule.except(command[max(start-maxContext, 0):start], command[start:end]) {
				for i := start; i < end; i++ {
					isSecret[i] = true
				}
			}
		}
	}
	var shown strings.Builder
	for i := range len(command) {
		if !isSecret[i] {
			shown.WriteByte(command[i])
		} else if i == 0 || !isSecret[i-1] {
			shown.WriteString("xxxxx")
		}
	}
	return shown.String()
}
