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

// passwordArgument matches the passwords that are usual in crontabs, after its first group.
var passwordArgument = regexp.MustCompile(`(` +
	`\b(?:mysql|mariadb)[^|;&]*?\s-p|` +
	`\bcurl\b[^|;&]*?\s(?:-u|--user)\s*["']?[^\s:]+:|` +
	`(?i:(?:pass|pwd|secret|token)\w*=|--password\s+|\bbearer\s+)` +
	`)(?:"[^"]*"|'[^']*'|[^\s"';&|]+)`)

func withoutPasswords(command string) string {
	command = passwordArgument.ReplaceAllString(command, "${1}xxxxx")
	return redact.Arguments(command, strings.Fields(command))
}
