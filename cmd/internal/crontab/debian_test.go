package crontab

import (
	"maps"
	"testing"
)

// The expected values were observed with cron 3.0pl1-162 of Debian 12, through a SHELL that records
// its arguments, input and environment.

func TestCommandsAsInDebian(t *testing.T) {
	for _, c := range []struct{ text, command, input string }{
		{"plain  a\tb  ", "plain  a\tb  ", ""},
		{`p%one%two`, "p", "one\ntwo\n"},
		{`p%one%`, "p", "one\n"},
		{`p%`, "p", ""},
		{`p%%`, "p", "\n"},
		{`p% a `, "p", " a \n"},
		{`a\%b`, `a%b`, ""},
		{`a\\%b`, `a\`, "b\n"},
		{`a\\\%b`, `a\%b`, ""},
		{`a\\b \n \$x`, `a\b \n \$x`, ""},
		{`a\\\\b`, `a\\b`, ""},
		{`a\`, `a\`, ""},
		{`p%a\%b\\%c\nd\\e`, "p", `a%b\%c\nd\\e` + "\n"},
		{`p%a\`, "p", `a\` + "\n"},
		{`echo "50%" x`, `echo "50`, "\" x\n"},
		{`x # comment`, `x # comment`, ""},
		{`é ü%ö`, "é ü", "ö\n"},
		{`-x y`, `-x y`, ""},
		{`A=b x`, `A=b x`, ""},
	} {
		if j := jobsOf(t, "* * * * * "+c.text)[0]; j.Command != c.command || j.Input != c.input {
			t.Errorf("%s: got %q with the input %q, want %q with %q", c.text, j.Command, j.Input, c.command, c.input)
		}
	}
}

func wantVariables(t *testing.T, cases map[string]Variables) {
	t.Helper()
	for text, want := range cases {
		if got := jobsOf(t, text+"\n* * * * * x\nA=late")[0].Variables; !maps.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestVariablesAsInDebian(t *testing.T) {
	wantVariables(t, map[string]Variables{
		`A=b`:               {"A": "b"},
		`A = b c  `:         {"A": "b c"},
		"  A\t=\tb\t":       {"A": "b"},
		"A=b\r":             {"A": "b"},
		`A=""`:              {"A": ""},
		`A=''`:              {"A": ""},
		`A="  b"`:           {"A": "  b"},
		`A=b"c"`:            {"A": `b"c"`},
		`A=$HOME/x:~/y`:     {"A": "$HOME/x:~/y"},
		`A=b # c`:           {"A": "b # c"},
		`"A B"=c`:           {"A B": "c"},
		`'A'=c`:             {"A": "c"},
		`A==b`:              {"A": "=b"},
		`A=b=c`:             {"A": "b=c"},
		`A=a\%b%c`:          {"A": `a\%b%c`},
		"A=1\nA=2":          {"A": "2"},
		"LOGNAME=x\nUSER=y": {"USER": "y"},
		`a.b-c=d`:           {"a.b-c": "d"},
		`1A=b`:              {"1A": "b"},
	})
}

func TestRefusedAsInDebian(t *testing.T) {
	for _, text := range []string{
		`A="b`, `A="b" c`, `A="b"c"`, `A="a\"b"`, `A="b" # c`, `A='b"`, `A="`, `A B=c`, `export A=b`,
		"-* * * * * root x", "* * * * * * root x", "* * * * * root",
	} {
		if c := Parse([]byte(text), Config{System: true, Zone: inBerlin}); len(c.Errors) == 0 {
			t.Errorf("%s was accepted", text)
		}
	}
}

// The manual lists these differences.
func TestVariablesUnlikeDebian(t *testing.T) {
	wantVariables(t, map[string]Variables{
		`A=" b "`: {"A": " b "}, // " b", although crontab(5) says that quotes preserve blanks
		`A="'b'"`: {"A": "'b'"}, // b
		`A=`:      {"A": ""},    // it ignores the file
	})
}
