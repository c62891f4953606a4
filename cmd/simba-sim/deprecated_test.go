package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
)

func TestFormerSpellings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "trace")
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"run", "the deaf task", "--out", file + ".json"}, "ignored-cancel"},
		{[]string{"report", file + ".json"}, file + ".html"},
		{strings.Fields("sweep --seeds 2 --json"), `"worlds": 2`},
		{strings.Fields("experiment lease --values 10s --worlds 2 --seed 7 --json"), `"worlds": 2`},
		{strings.Fields("experiment --worlds 2 --seeds 3"), "--worlds and --seeds differ"},
	} {
		var out strings.Builder
		cmd := root()
		cmd.SetArgs(c.args)
		cmd.SetOut(&out)
		cmd.SetErr(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); err != nil {
			out.Reset()
			out.WriteString(err.Error())
		}
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%q: got %s, want %s", c.args, &out, c.want)
		}
	}
}
