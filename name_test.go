package simba_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba"
)

func ExampleNameFor() {
	fmt.Println(simba.NameFor("nightly-report"))
	fmt.Println(simba.NameFor("user:ada@example.com"))
	fmt.Println(simba.NameFor("每日报告"))
	// Output:
	// nightly-report
	// user:ada_example.com--ad20d63c4f4011754f898c7abaf82ec3
	// _--f7e9a9b20388c9c02f3e7dacaa4ab185
}

func FuzzNameForIsValidAndDistinct(f *testing.F) {
	for _, text := range []string{"", ".", "..", "a", "a b", "/var/x", "\xff", strings.Repeat("x", 128), strings.Repeat("é-", 500)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		name := simba.NameFor(text)
		if err := simba.CheckName(name); err != nil {
			t.Fatal(err)
		}
		for _, other := range []string{name, text + " ", text + "x", strings.ReplaceAll(text, " ", "_")} {
			if other != text && simba.NameFor(other) == name {
				t.Errorf("%q and %q have the same name %q", text, other, name)
			}
		}
	})
}
