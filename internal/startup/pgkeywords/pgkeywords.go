// Package pgkeywords reads PostgreSQL's connection strings of the form host=HOST dbname=DATABASE.
// Its errors quote nothing, because any part of such a text may belong to a password.
package pgkeywords

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// Pair is one NAME=VALUE of a connection string.
type Pair struct {
	Name  string // before the =
	Value string // without quotes and escapes
	Text  string // as it was written
}

const space = " \t\n\r\v\f"

var (
	// pair matches the first pair of a text. Its groups are the name, and the value with or without quotes.
	pair   = regexp.MustCompile(`(?s)^([^=\s\v]+)[\s\v]*=[\s\v]*(?:'((?:\\.|[^'\\])*)'|((?:\\.|[^'\s\v])(?:\\.|[^\s\v])*)|$)`)
	escape = regexp.MustCompile(`(?s)\\(.|$)`)
	// start matches the beginning of a connection string, and target a name that only those have.
	start  = regexp.MustCompile(`^\s*\w+\s*=`)
	target = regexp.MustCompile(`(?:^|\s)(?:host|hostaddr|dbname|service|user)\s*=`)
)

var errSyntax = errors.New("invalid connection string: want pairs such as host=HOST dbname=DATABASE, " +
	"with spaces between them, and single quotes around a value that is empty or has a space")

// Split returns the pairs of a text, as libpq reads them.
func Split(text string) ([]Pair, error) {
	var pairs []Pair
	for text = strings.TrimLeft(text, space); text != ""; text = strings.TrimLeft(text, space) {
		m := pair.FindStringSubmatch(text)
		if m == nil {
			return nil, errSyntax
		}
		p := Pair{Name: m[1], Value: escape.ReplaceAllString(m[2]+m[3], "$1"), Text: m[0]}
		if p.hidesPassword() {
			return nil, errSyntax
		}
		pairs = append(pairs, p)
		text = text[len(m[0]):]
	}
	return pairs, nil
}

// hidesPassword reports whether the password has become part of a different value, which errors
// would show. That happens after an empty value, and with a wrong separator.
func (p Pair) hidesPassword() bool {
	mayHaveOne := strings.Contains(p.Name, "password") || p.Name == "options" || p.Name == "simba_direct"
	return !mayHaveOne && strings.Contains(strings.ToLower(p.Value), "password=")
}

// Match reports whether a text is meant as a connection string, and not as a URL.
func Match(text string) bool { return start.MatchString(text) && target.MatchString(text) }

// ToURL returns the URL that means the same as a connection string. A text that does not [Match]
// stays as it is.
func ToURL(text string) (string, error) {
	if !Match(text) {
		return text, nil
	}
	pairs, err := Split(text)
	if err != nil {
		return "", err
	}
	parameters := make(url.Values)
	for _, p := range pairs {
		if p.Name != "user" || p.Value != "" { // an empty user means the default
			parameters.Set(p.Name, p.Value)
		}
	}
	return "postgres:///?" + strings.ReplaceAll(parameters.Encode(), "+", "%20"), nil
}
