package cron

import (
	"regexp"
	"strings"

	"github.com/simba-go/simba/cmd/internal/listing"
	"github.com/simba-go/simba/internal/redact"
)

// displayed returns a command on one line, without control characters and recognizable passwords.
func displayed(command string) string {
	return listing.Printable(strings.Join(strings.Fields(withoutPasswords(command)), " "))
}

const (
	// shellValue matches an argument, or its rest after an option.
	shellValue = `(?:"[^"]*"|'[^']*'|[^\s"';&|]+)`
	// untilOption matches the arguments of a program up to the space before one of its options.
	untilOption = `(?:\s(?:"[^"]*"|'[^']*'|[^|;&])*?)??\s`
)

// passwordArgument matches the passwords that are usual in crontabs, after its first group.
var passwordArgument = regexp.MustCompile(`(` +
	`\b(?:mysql|mariadb)[^|;&]*?\s-p|` +
	`\b(?:redis|valkey)-cli` + untilOption + `(?:-a|--pass)\s+|` +
	`\bmongo(?:sh|dump|restore|export|import|files|stat|top)?` + untilOption + `-p[\s=]*|` +
	`\bsshpass(?:\s+-v|\s+-P\s*` + shellValue + `)*\s+-p\s*|` +
	`\bcurl\b[^|;&]*?\s(?:-u|--user)\s*["']?[^\s:]+:|` +
	`(?i:(?:pass|pwd|secret|token|cli_auth)\w*=|--password\s+|\bbearer\s+)` +
	`)` + shellValue)

func withoutPasswords(command string) string {
	command = passwordArgument.ReplaceAllString(command, "${1}xxxxx")
	return redact.Arguments(command, strings.Fields(command))
}
