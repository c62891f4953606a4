package zookeeper

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

func FuzzURL(f *testing.F) {
	f.Add("u:p%40@h1:2181,[::1]/a/b?max_lease=1m&tls=true")
	f.Add("h?tls=false&tls=true")
	f.Add("h?" + strings.Repeat("x", 10_000))
	f.Fuzz(func(t *testing.T, rest string) {
		addresses, options, err := parseURL("zookeeper://" + rest)
		if err == nil {
			_, err = newStore(addresses, options)
		}
		if err != nil && len(err.Error()) > 2500 {
			t.Fatalf("the error has %d bytes", len(err.Error()))
		}
		if err == nil && strings.Contains(rest, "?") && strings.HasSuffix(rest, "&tls=true") && options.TLS == nil {
			t.Fatal("TLS was dropped")
		}
	})
}

// Whatever the nodes contain, the client gets a short error or values within the protocol's limits.
func FuzzNodes(f *testing.F) {
	for _, text := range []string{
		`{"version":7,"text":"done"}`, `{"version":9007199254740992}`, `{"text":"` + strings.Repeat("x", 2000) + `"}`,
		`{"version":` + strings.Repeat("9", 2000) + `}`, `{"format":3,"oldest_client":3}`, "ID.-2147483648", "-5s", "2000000h",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		note, noteErr := parseNote([]byte(text))
		if note.Version > backend.MaxToken || len(note.Text) > backend.MaxNote {
			t.Errorf("the note is %+v", note)
		}
		record, formatErr := currentFormat.Check([]byte(text))
		if formatErr == nil && record.OldestClient > currentFormat.Format {
			t.Errorf("the format %+v was accepted", record)
		}
		for _, err := range []error{noteErr, formatErr} {
			if err != nil && len(err.Error()) > 1000 {
				t.Errorf("the error has %d bytes", len(err.Error()))
			}
		}
		if d := (&sessionData{Lease: text}).duration(); d < 0 || d > maxTimeout {
			t.Errorf("the lease duration is %v", d)
		}
		if token, _ := tokenOf(backend.MaxToken-9, 1, parseEntry(text).number); token > backend.MaxToken {
			t.Errorf("the token is %d", token)
		}
	})
}
