//go:build unix

package command

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

func TestCopy(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	to := "sqlite:" + w.path("backup.db")
	w.mustRun("once", "pay", "--key", "order-17", "--keep", "1h", "--", "true")

	if code, out, _ := w.run("copy", "--to", to, "--dry-run"); code != 0 || !strings.Contains(out, "would copy") {
		t.Errorf("a dry run exits with %d, and prints %q", code, out)
	}
	if _, err := os.Stat(w.path("backup.db")); err == nil {
		t.Error("a dry run has created the target")
	}
	w.env = append(w.env, targetVar+"="+to)
	var got copyJSON
	if err := json.Unmarshal([]byte(w.mustRun("copy", "--json")), &got); err != nil {
		t.Fatal(err)
	}
	if got.KeptKeys != 1 || got.Written != got.Records || got.To != "sqlite" {
		t.Errorf("got %+v", got)
	}
	if code, out, _ := w.run("once", "pay", "--key", "order-17", "--keep", "1h", "--store", to, "--", "echo", "again"); code != 0 || out != "" {
		t.Errorf("the key exits with %d, and prints %q", code, out)
	}
}

func TestCopyRefusals(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	source, empty := "sqlite:"+w.path("leases.db"), "sqlite:"+w.path("empty.db")
	w.mustRun("once", "pay", "--key", "order-17", "--", "true")
	w.mustRun("lock", "job", "--store", empty, "--", "true")
	for _, tt := range []struct {
		args []string
		code int
		text string
	}{
		{nil, 64, "add --to URL"},
		{[]string{"--to", "memory:"}, 64, "this process only"},
		{[]string{"--to", "sqlite:" + w.home + "/./leases.db"}, 64, "the same store"},
		{[]string{"--store", empty, "--to", source}, 66, "no job records"},
		{[]string{"--to", "postgres://app:hunter2@127.0.0.1:x/app"}, 64, "the target"},
		{[]string{"--to", empty, "--last-token", "9000000000000000"}, 69, "fenced resources would refuse"},
	} {
		code, _, stderr := w.run(append([]string{"copy"}, tt.args...)...)
		if code != tt.code || !strings.Contains(stderr, tt.text) || strings.Contains(stderr, "hunter2") {
			t.Errorf("%q: got %d and %q, want %d and %q", tt.args, code, stderr, tt.code, tt.text)
		}
	}
}
