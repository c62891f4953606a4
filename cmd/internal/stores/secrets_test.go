package stores

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReveals(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("Q/Z\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PGPASSWORD", "of-postgres")
	for _, c := range []struct {
		url, text string
		want      bool
	}{
		{"redis://cache", "--store redis://cache", true},
		{"'redis://cache'\n", "redis://cache", true},
		{"redis://:Q%2FZ@cache", "Q/Z", true},
		{"redis://cache?password_file=" + file, "Q/Z", true},
		{"redis://cache?password_file=" + file, "redis://:Q%2FZ@cache/1", true},
		{"host=db password = 'Q Z'", "postgres://app:Q%20Z@db", true},
		{"app:QZ@(db)/shop", "QZ", true},
		{"unknown://app:QZ@db", "QZ", true},
		{"postgres://db", "of-postgres", true},
		{"redis://cache", "of-postgres", false},
		{"postgres://app:QZ@db/app", "postgres://shop:other@db/shop", false},
		{"mysql://app@tcp(db)/shop", "https://app.example", false},
		{"", "text", false},
	} {
		if got := new(Parser).Reveals(c.text, c.url); got != c.want {
			t.Errorf("%q with the store %q: got %v", c.text, c.url, got)
		}
	}
}

func TestParserReadsAPasswordOnlyOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("QZ"), 0o600); err != nil {
		t.Fatal(err)
	}
	var p Parser
	url := "redis://cache?password_file=" + file
	p.Reveals("text", url)
	if err := os.Truncate(file, 0); err != nil { // like a pipe that has been read
		t.Fatal(err)
	}
	if l, err := p.Parse(url); err != nil || l.URL != "redis://:QZ@cache" {
		t.Errorf("got %q, %v", l.URL, err)
	}
}
