package pgtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/simba-go/simba/internal/redact/hide"
)

var leadingComments = regexp.MustCompile(`(?m)^\s*--.*|\A\s*/\*(?s:.*?)\*/`)

// oneLine returns a statement as stories show it. The server gets the original.
func oneLine(sql string) string {
	return strings.Join(strings.Fields(leadingComments.ReplaceAllString(sql, "")), " ")
}

// text returns the statements of a request. It has no arguments, because Check tells the kinds of
// effects apart by it.
func (r *request) text() string {
	var texts []string
	for _, s := range r.prepared {
		texts = append(texts, s.text)
	}
	for _, e := range r.executions {
		texts = append(texts, e.text)
	}
	return strings.Join(slices.Compact(texts), "; ")
}

// title returns the text for a story. It keeps both ends of a long one, such as those of a fence.
func (r *request) title() string {
	const head, tail = 90, 50
	text := r.text()
	if len(text) <= head+2*tail {
		return text
	}
	return strings.ToValidUTF8(text[:head]+" ... "+text[len(text)-tail:], "")
}

// result describes the answer, with the first row and the arguments of the first few statements.
func (r *request) result() string {
	const maxShown = 3
	var results []string
	for _, e := range r.executions[:min(len(r.executions), maxShown)] {
		result := e.tag
		if e.firstRow != "" {
			result += ": " + e.firstRow
		}
		if e.rows > 1 {
			result += " ..."
		}
		if len(e.arguments) > 0 {
			result += ", for " + describeValues(e.arguments, e.parameters, e.argumentFormats)
		}
		results = append(results, result)
	}
	if more := len(r.executions) - maxShown; more > 0 {
		results = append(results, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(results, "; ")
}

// describeValues returns a row or a list of arguments. types may be nil. formats is as in the protocol:
// empty for text, or with one code for all values, or with one for each.
func describeValues(values [][]byte, types []uint32, formats []int16) string {
	var texts []string
	for i, value := range values {
		var oid uint32
		if i < len(types) {
			oid = types[i]
		}
		isBinary := len(formats) > 0 && formats[min(i, len(formats)-1)] == pgtype.BinaryFormatCode
		texts = append(texts, describeValue(value, oid, isBinary))
	}
	return "(" + strings.Join(texts, ", ") + ")"
}

// describeValue omits times and UUIDs, which the seed often does not decide, and long values.
func describeValue(value []byte, oid uint32, isBinary bool) string {
	const omitted, maxLength = "...", 60
	switch {
	case value == nil:
		return "NULL"
	case oid == pgtype.TimestampOID, oid == pgtype.TimestamptzOID, oid == pgtype.UUIDOID:
		return omitted
	}
	text := string(value)
	if isBinary {
		types := pgtype.NewMap()
		known, ok := types.TypeForOID(oid)
		if !ok {
			return omitted
		}
		decoded, err := known.Codec.DecodeDatabaseSQLValue(types, oid, pgtype.BinaryFormatCode, value)
		if _, isRaw := decoded.([]byte); err != nil || isRaw {
			return omitted
		}
		text = fmt.Sprint(decoded)
	}
	if len(text) > maxLength {
		text = strings.ToValidUTF8(text[:maxLength], "") + omitted
	}
	return hide.Controls(text)
}
