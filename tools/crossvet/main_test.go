package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/simba-go/simba/tools/internal/repo"
)

func TestFindsMistakesForOtherSystems(t *testing.T) {
	loader := repo.NewLoader()
	for _, c := range []struct{ file, code, want string }{
		{"b_windows.go", "func f(x int) int { return x }", "<nil>"},
		{"b_darwin.go", "func f(x int) int { return y }", "<nil>"},
		{"b_windows.go", "func f(x int) int { x = x; return x }", "self-assignment"},
		{"b_windows.go", `import "fmt"; var s = fmt.Sprintf("%d", "text")`, "wrong type"},
		{"b_test.go", "var x = onlyOnLinux", "undefined: onlyOnLinux"},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"go.mod":     "module example.com/a\ngo 1.27",
			"a.go":       "package a",
			"a_linux.go": "package a; const onlyOnLinux = 1",
			c.file:       "package a; " + c.code,
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
				t.Fatal(err)
			}
		}
		if got := fmt.Sprint(check(loader, dir, "windows")); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.code, got, c.want)
		}
	}
}
