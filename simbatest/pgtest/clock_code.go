package pgtest

import (
	"regexp"
	"slices"
	"strconv"
)

// codeStrings returns the offsets of the strings that are code: the bodies of functions and of DO,
// and dynamic SQL. All other strings are the user's text.
func codeStrings(statements []tokens) map[int]bool {
	isCode := make(map[int]bool)
	mark := func(parts tokens) {
		for _, t := range parts {
			if t.word == "" {
				isCode[t.start] = true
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
			case t.word == "execute":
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
	return isCode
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

// dynamicParts returns the tokens of an expression, without the arguments that do not become SQL.
func dynamicParts(expression tokens) (parts tokens) {
	for i := 0; i < len(expression); i++ {
		switch word, previous := expression.word(i), expression.word(i-1); {
		case word == "into" || word == "using" || word == "loop":
			return parts
		case word == "(":
			arguments, end := expression.arguments(i)
			for n, argument := range arguments {
				if becomesSQL(previous, arguments[0], n) {
					parts = append(parts, dynamicParts(argument)...)
				}
			}
			i = end
		case previous == "=" || previous == "when": // a condition of CASE
		case word == "" || expression.word(i+1) != "(":
			parts = append(parts, expression[i])
		}
	}
	return parts
}

// placeholder matches a specifier of format, such as %2$s. Its groups are a letter, digit or quote
// directly before it, the position of its argument, and its type.
var placeholder = regexp.MustCompile(`([\w'"]?)%(?:(\d+)\$)?-?\d*([sIL%])`)

// becomesSQL reports whether a function copies its argument n, from 0, into its result as code.
func becomesSQL(function string, first tokens, n int) bool {
	switch {
	case function == "" || function == "|" || function == "concat": // or only parentheses
		return true
	case n == 0:
		return function == "format" || function == "replace"
	case function != "format" || len(first) != 1:
		return false
	}
	position, isCode := 0, false
	for _, match := range placeholder.FindAllStringSubmatch(first[0].text, -1) {
		if match[3] == "%" {
			continue
		}
		if position++; match[2] != "" {
			position, _ = strconv.Atoi(match[2])
		}
		if position == n {
			if isCode = match[1] == "" && match[3] == "s"; !isCode {
				break
			}
		}
	}
	return isCode
}
