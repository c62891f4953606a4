package listing

import "testing"

func TestPrintable(t *testing.T) {
	for label, want := range map[string]string{
		"web-1:42":    "web-1:42",
		"ä b":         "ä b",
		"\x1b[2Jgone": "�[2Jgone",
		"a\nb\tc":     "a b c",
	} {
		if got := Printable(label); got != want {
			t.Errorf("%q: got %q, want %q", label, got, want)
		}
	}
}
