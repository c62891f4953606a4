package sqlstore

import (
	"slices"
	"testing"
)

func TestColumns(t *testing.T) {
	objects := Objects(`
-- object: table queue
-- A comment (with words), and more words.
CREATE TABLE queue (
	name text COLLATE "C", -- a name, or nothing
	token_sum NUMERIC NOT NULL,
	PRIMARY KEY (name, token_sum)
) WITH (fillfactor = 10);
-- object: index waiting
CREATE INDEX waiting ON queue (name text_pattern_ops);`)
	for i, want := range [][]string{{"name", "token_sum"}, nil} {
		if got := objects[i].Columns(); !slices.Equal(got, want) {
			t.Errorf("%s: got the columns %q, want %q", objects[i].Name, got, want)
		}
	}
}
