package cron

import (
	"encoding/binary"
	"os"
	"testing"
	"unicode/utf16"
)

func TestEncodingsOfACrontab(t *testing.T) {
	const text = "\ufeff@daily echo café\r\n"
	little, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	big, _ := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune(text)))
	for saved, want := range map[string]string{
		text: "echo café", string(little): "echo café", string(big): "echo café",
		"@daily echo caf\xe9\n": "echo caf\xe9", // as cron passes it on
	} {
		file := newFile(t)
		if err := os.WriteFile(file.Path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		content, err := file.Read()
		if err != nil {
			t.Fatal(err)
		}
		if table := content.Load(); len(table.Jobs) != 1 || table.Jobs[0].Command != want {
			t.Errorf("%q: got %d jobs and the error %v, want the command %q", saved, len(table.Jobs), table.Err(), want)
		}
	}
}
