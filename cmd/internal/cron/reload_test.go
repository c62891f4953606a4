package cron

import (
	"os"
	"testing"
)

func TestLateStartTakesOnlyACompleteEdit(t *testing.T) {
	const first = "@daily echo first\n"
	for name, tt := range map[string]struct {
		edit    string
		isTaken bool
	}{
		"unchanged":    {edit: first},
		"complete":     {edit: "@daily rm -r /srv/cache/old\n", isTaken: true},
		"half written": {edit: "@daily rm -r /srv/cache"},
		"truncated":    {edit: ""},
		"invalid":      {edit: "@dayly echo second\n"},
	} {
		t.Run(name, func(t *testing.T) {
			file := newFile(t)
			write := func(text string) {
				if err := os.WriteFile(file.Path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write(first)
			loaded := read(file).Load()
			write(tt.edit)
			want := first
			if tt.isTaken {
				want = tt.edit
			}
			if got := string(loaded.Latest().text); got != want {
				t.Errorf("got the crontab %q, want %q", got, want)
			}
		})
	}
}
