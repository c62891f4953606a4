package crontab

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningAboutTheRedirectionOfBash(t *testing.T) {
	for text, want := range map[string]bool{
		"@daily a &> /dev/null":                  true,
		"@daily a&>>log; b":                      true,
		"SHELL=/bin/sh\n@daily a &>log":          true,
		"SHELL=/usr/bin/dash\n@daily a &>log":    true,
		"SHELL=/bin/bash\n@daily a &>log":        false,
		"SHELL=/bin/zsh\n@daily a &>log":         false,
		"@daily a >/dev/null 2>&1":               false,
		"@daily a &&>done":                       false,
		"@daily bash -c 'a &>log'":               false,
		`@daily a \&>log`:                        false,
		"@daily a # not &>log":                   false,
		"@daily mail ops%the input may have &>%": false,
	} {
		c := Parse([]byte(text), Config{Zone: func() (string, error) { return "UTC", nil }})
		if got := fmt.Sprint(c.Warnings); len(c.Jobs) != 1 || strings.Contains(got, "in the background") != want {
			t.Errorf("%q: got the warnings %s and the errors %v", text, got, c.Errors)
		}
	}
}
