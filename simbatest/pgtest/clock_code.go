package pgtest

import (
	"slices"
	"strings"
)

// codeStrings returns the offsets of the strings that are code: the bodies of functions and of DO,
// and the parts of dynamic SQL. isDynamic reports an EXECUTE, through which any other string might
// become code too. Without one, all other strings are the user's text.
func codeStrings(statements []tokens) (isCode map[int]bool, isDynamic bool) {
	isCode = make(map[int]bool)
	mark := func(parts tokens) {
		for _, t := range parts {
			if t.word != "" {
				continue
			}
			isCode[t.start] = true
			if endsInQuotes(t) {
				return // the next part does not begin as code
			}
		}
	}
	var executed []string // the variables after EXECUTE
	for _, ts := range statements {
		isFunction := false
		for i, t := range ts {
			switch {
			case t.word == "function" || t.word == "procedure":
				isFunction = true
			case ts.word(0) == "do", isFunction && ts.word(i-1) == "as":
				mark(ts[i : i+1])
			case t.word == "execute" && !slices.Contains([]string{"function", "procedure", "on", ","}, ts.word(i+1)):
				isDynamic = true
				parts := dynamicParts(ts[i+1:])
				mark(parts)
				if name := parts.word(0); name != "" {
					executed = append(executed, name)
				}
			}
		}
	}
	for _, ts := range statements {
		for i, t := range ts {
			if slices.Contains(executed, t.word) {
				mark(dynamicParts(assignedValue(ts, i)))
			}
		}
	}
	return isCode, isDynamic
}

// hasEscapes reports whether t is a string such as E'a\n'.
func hasEscapes(t token) bool { return t.text[0] == 'E' || t.text[0] == 'e' }

// endsInQuotes reports whether the content of a string opens a quoted value that it does not close.
func endsInQuotes(t token) (isOpen bool) {
	mapString(t.text, func(content string) string {
		isOpen = strings.Count(content, "'")%2 == 1
		return content
	})
	return isOpen
}

// assignedValue returns the expression that PL/pgSQL assigns to the variable at i, or nothing.
func assignedValue(ts tokens, i int) tokens {
	if i > 0 && !slices.Contains([]string{"declare", "begin", "then", "else", "loop"}, ts.word(i-1)) {
		return nil
	}
	for i++; slices.Contains([]string{"constant", "text", "varchar", ":"}, ts.word(i)); {
		i++
	}
	if ts.word(i) != "=" && ts.word(i) != "default" {
		return nil
	}
	return ts[i+1:]
}

// dynamicParts returns the operands of an expression that joins strings with ||. Of a call of format,
// it returns the template. It leaves out all else in parentheses.
func dynamicParts(expression tokens) (parts tokens) {
	for i := 0; i < len(expression); i++ {
		switch word, previous := expression.word(i), expression.word(i-1); {
		case word == "into" || word == "using" || word == "loop":
			return parts
		case word == "(":
			arguments, end := expression.arguments(i)
			if previous == "format" || previous == "" || previous == "|" { // or only parentheses
				parts = append(parts, dynamicParts(arguments[0])...)
			}
			i = end
		case previous == "=" || previous == "when": // a condition of CASE
		case word == "" || expression.word(i+1) != "(":
			parts = append(parts, expression[i])
		}
	}
	return parts
}
