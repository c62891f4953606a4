package pgtest

import (
	"regexp"
	"strings"
)

// A token is a word, a string or a sign in SQL.
type token struct {
	text  string // as in the source
	start int    // its offset there
	word  string // text in lower case; empty for a string
}

func (t token) end() int { return t.start + len(t.text) }

// tokens is a statement, without its comments and its semicolon.
type tokens []token

// word returns the word or sign at i, or nothing if there is none.
func (ts tokens) word(i int) string {
	if i < 0 || i >= len(ts) {
		return ""
	}
	return ts[i].word
}

// name is like word, but returns a quoted name without its quotes.
func (ts tokens) name(i int) string {
	if word := ts.word(i); !strings.HasPrefix(word, `"`) {
		return word
	}
	return strings.Trim(ts[i].text, `"`)
}

var dollarQuote = regexp.MustCompile(`^\$(?:[\pL_][\pL\pN_]*)?\$`)

// tokenize returns the statements of a text. It accepts any text, and leaves its errors to the
// server. It assumes the default of standard_conforming_strings.
func tokenize(sql string) (statements []tokens) {
	var current tokens
	for start := 0; start < len(sql); {
		length, kind := nextToken(sql[start:])
		t := token{text: sql[start : start+length], start: start}
		start += length
		switch {
		case kind == spaceToken:
		case t.text == ";" && len(current) > 0:
			statements, current = append(statements, current), nil
		case t.text == ";":
		case kind == stringToken:
			current = append(current, t)
		default:
			t.word = strings.ToLower(t.text)
			current = append(current, t)
		}
	}
	if len(current) > 0 {
		statements = append(statements, current)
	}
	return statements
}

type tokenKind int

const (
	wordToken  tokenKind = iota // also a sign, or a name in quotes
	spaceToken                  // also a comment
	stringToken
)

// nextToken returns the length and the kind of the token with which sql begins.
func nextToken(sql string) (length int, kind tokenKind) {
	switch c := sql[0]; {
	case c <= ' ':
		return 1, spaceToken
	case strings.HasPrefix(sql, "--"):
		return endOf(sql, 0, "\n"), spaceToken
	case strings.HasPrefix(sql, "/*"):
		return commentLength(sql), spaceToken
	case c == '"':
		return quotedLength(sql, false), wordToken
	case c == '\'':
		return quotedLength(sql, false), stringToken
	case strings.HasPrefix(sql, "E'"), strings.HasPrefix(sql, "e'"):
		return 1 + quotedLength(sql[1:], true), stringToken
	case c == '$':
		if quote := dollarQuote.FindString(sql); quote != "" {
			return endOf(sql, len(quote), quote), stringToken
		}
	}
	for length < len(sql) && isWordByte(sql[length]) {
		length++
	}
	return max(length, 1), wordToken
}

func isWordByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_' || c == '$' || c >= 0x80
}

// endOf returns the offset after the first terminator from start on, or the length of sql.
func endOf(sql string, start int, terminator string) int {
	if i := strings.Index(sql[start:], terminator); i >= 0 {
		return start + i + len(terminator)
	}
	return len(sql)
}

func commentLength(sql string) int {
	depth := 0
	for i := 0; i+1 < len(sql); i++ {
		switch sql[i : i+2] {
		case "/*":
			depth++
			i++
		case "*/":
			depth--
			i++
		}
		if depth == 0 {
			return i + 1
		}
	}
	return len(sql)
}

func quotedLength(sql string, hasEscapes bool) int {
	quote := sql[0]
	for i := 1; i < len(sql); i++ {
		switch {
		case sql[i] == '\\' && hasEscapes:
			i++
		case sql[i] != quote:
		case i+1 < len(sql) && sql[i+1] == quote:
			i++
		default:
			return i + 1
		}
	}
	return len(sql)
}

// mapString returns a string token with the content that f returns for its own. It does not change
// a string with backslash escapes, or one without its end.
func mapString(text string, f func(content string) string) string {
	quote := dollarQuote.FindString(text)
	if text[0] == '\'' {
		quote = "'"
	}
	content, isComplete := strings.CutSuffix(text[len(quote):], quote)
	switch {
	case quote == "" || !isComplete:
		return text
	case quote == "'":
		return quote + strings.ReplaceAll(f(strings.ReplaceAll(content, "''", "'")), "'", "''") + quote
	}
	return quote + f(content) + quote
}

// arguments splits the list whose opening parenthesis is at i. It also returns the index of the
// closing one, or the length of ts if there is none.
func (ts tokens) arguments(i int) (arguments []tokens, end int) {
	depth, start := 0, i+1
	for end = start; end < len(ts); end++ {
		switch word := ts[end].word; {
		case word == "(" || word == "[":
			depth++
		case depth > 0 && (word == ")" || word == "]"):
			depth--
		case depth == 0 && word == ",":
			arguments, start = append(arguments, ts[start:end]), end+1
		case word == ")":
			return append(arguments, ts[start:end]), end
		}
	}
	return append(arguments, ts[start:]), end
}
