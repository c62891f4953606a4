package postgres

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
)

// escapedRows also reads the format of bytea_output = escape, which pgx refuses.
//
// A statement that is not prepared has its results as text, in formats that the server's settings
// choose. The store leaves those settings alone, because a pooler may share the connection. So its
// statements must return no times, intervals or floating-point numbers; see lossColumns.
type escapedRows struct{ pgx.Rows }

// Scan implements [pgx.Rows].
func (r escapedRows) Scan(targets ...any) error {
	for i, target := range targets {
		value, isBytes := target.(*[]byte)
		if !isBytes || !r.isEscaped(i) {
			continue
		}
		var err error
		if *value, err = unescape(r.RawValues()[i]); err != nil {
			return err
		}
		targets = slices.Clone(targets)
		targets[i] = nil // pgx skips the column
	}
	return r.Rows.Scan(targets...)
}

func (r escapedRows) isEscaped(column int) bool {
	if column >= len(r.RawValues()) {
		return false
	}
	field, raw := r.FieldDescriptions()[column], r.RawValues()[column]
	return field.DataTypeOID == pgtype.ByteaOID && field.Format == pgtype.TextFormatCode &&
		raw != nil && !bytes.HasPrefix(raw, []byte(`\x`))
}

// unescape decodes a bytea in which a backslash precedes another one, or three octal digits.
func unescape(raw []byte) ([]byte, error) {
	value := make([]byte, 0, len(raw))
	for rest := string(raw); rest != ""; {
		char, _, tail, err := strconv.UnquoteChar(rest, 0) // Go has the same two escapes
		if err != nil {
			return nil, errors.New("the server has sent a bytea with an invalid escape")
		}
		value, rest = append(value, byte(char)), tail
	}
	return value, nil
}
