// Package setting reads values as they arrive from .env files, secrets and crontabs.
package setting

import (
	"os"
	"strings"
	"unicode"
)

// Get returns an environment variable after [Trim].
func Get(name string) string { return Trim(os.Getenv(name)) }

// Trim removes white space, byte order marks and pairs of quotes around s.
func Trim(s string) string {
	for {
		before := s
		s = strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
		for _, quotes := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}} {
			if inner, ok := strings.CutPrefix(s, quotes[0]); ok && strings.HasSuffix(inner, quotes[1]) {
				s = strings.TrimSuffix(inner, quotes[1])
			}
		}
		if s == before {
			return s
		}
	}
}
