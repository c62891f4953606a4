package pgtest

import (
	"slices"
	"strings"
)

// A statement is the text of a query or of a prepared statement. It has the types of its parameters
// and columns, once the server has described it.
type statement struct {
	text  string   // in one line
	sql   string   // as the server gets it
	parts []string // of sql, between its semicolons

	isData       bool     // all parts behave the same in a transaction; see [isDataCommand]
	isBlock      bool     // the parts are BEGIN, others, and COMMIT; see [isBlockCommand]
	hasWrite     bool     // it has a keyword that writes or locks rows
	hasParameter bool     // such as $1
	isListen     bool     // a part is LISTEN
	calls        []string // the names before parentheses, which include those of all functions
	clocks       clockUse
	readsXmin    bool // it asks for the oldest open transaction of the server

	parameters, columns []uint32
}

var (
	dataCommands  = []string{"select", "insert", "update", "delete", "merge", "with", "call", "do", "notify", "("}
	beginCommands = []string{"begin", "start"}
	writeKeywords = []string{"insert", "update", "delete", "merge"}
	writeCommands = []string{"call", "do", "truncate"}
)

// newStatement examines sql. With isVirtual, it lets the statement read the virtual clock.
func newStatement(sql string, isVirtual bool) *statement {
	s := &statement{text: oneLine(sql), sql: sql, readsXmin: strings.Contains(strings.ToLower(sql), "snapshot_xmin")}
	if virtual := s.clocks.replace(sql); isVirtual {
		s.sql = virtual
	}
	parts := tokenize(s.sql)
	isOther := func(part tokens) bool { return !isDataCommand(part) }
	s.isData = len(parts) > 0 && !slices.ContainsFunc(parts, isOther)
	if last := len(parts) - 1; last > 1 {
		isForeign := func(part tokens) bool { return !isBlockCommand(part) }
		s.isBlock = slices.Contains(beginCommands, parts[0].word(0)) && isPlainCommit(parts[last]) &&
			!slices.ContainsFunc(parts[1:last], isForeign)
	}
	for _, part := range parts {
		s.parts = append(s.parts, s.sql[part[0].start:part[len(part)-1].end()])
		s.isListen = s.isListen || part.word(0) == "listen"
		for i, t := range part {
			s.hasWrite = s.hasWrite || isWriteKeyword(part, i)
			s.hasParameter = s.hasParameter || strings.HasPrefix(t.word, "$")
			if part.word(i+1) == "(" {
				s.calls = append(s.calls, strings.Trim(t.word, `"`))
			}
		}
	}
	return s
}

// isDataCommand includes SET LOCAL, which lasts until the implicit commit.
func isDataCommand(part tokens) bool {
	return slices.Contains(dataCommands, part.word(0)) || part.word(0) == "set" && part.word(1) == "local"
}

// isBlockCommand adds the commands that need an explicit transaction.
func isBlockCommand(part tokens) bool {
	return isDataCommand(part) || part.word(0) == "lock" || part.word(0) == "set" && part.word(1) == "transaction"
}

// isPlainCommit excludes COMMIT AND CHAIN and COMMIT PREPARED.
func isPlainCommit(part tokens) bool {
	return len(part) <= 2 && (part.word(0) == "commit" || part.word(0) == "end")
}

// isWriteKeyword reports whether the word at i writes or locks rows. Some of these words are also
// common names of columns.
func isWriteKeyword(part tokens, i int) bool {
	if before := part.word(i - 1); before == "." || before == "as" && part.word(0) != "prepare" {
		return false
	}
	switch word := part.word(i); word {
	case "share":
		return part.word(i-1) == "for" || part.word(i-1) == "key"
	case "stdin":
		return part.word(0) == "copy"
	default:
		return slices.Contains(writeKeywords, word) || i == 0 && slices.Contains(writeCommands, word)
	}
}
