package command

import (
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestFormerNamesOfTheStore(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ env, flags, creates, says string }{
		{"SIMBA_BACKEND=sqlite:a.db", "", "a.db", "SIMBA_BACKEND is deprecated"},
		{"SIMBA_BACKEND=sqlite:a.db SIMBA_STORE=sqlite:a.db", "", "a.db", "SIMBA_BACKEND is deprecated"},
		{"SIMBA_BACKEND=sqlite:a.db SIMBA_STORE=sqlite:b.db", "", "", "SIMBA_BACKEND and SIMBA_STORE name different stores"},
		{"SIMBA_BACKEND=sqlite:a.db", "--store sqlite:b.db", "b.db", ""},
		{"SIMBA_BACKEND=sqlite:a.db", "--backend sqlite:b.db", "b.db", "--backend is deprecated"},
		{"SIMBA_STORE=sqlite:a.db", "--backend sqlite:b.db", "b.db", "--backend is deprecated"},
		{"", "--backend sqlite:a.db --store sqlite:a.db", "a.db", "--backend is deprecated"},
		{"", "--backend sqlite:a.db --store sqlite:b.db", "", "--backend and --store name different stores"},
	} {
		w := newTestEnv(t)
		w.env = append(w.env, strings.Fields("SIMBA_STORE= "+c.env)...)
		code, _, stderr := w.run(strings.Fields("migrate --json " + c.flags)...)
		files, _ := fs.Glob(os.DirFS(w.home), "*.db")
		if strings.Join(files, " ") != c.creates || (code == exit.Usage) != (c.creates == "") {
			t.Errorf("%+v: exit code %d, files %q", c, code, files)
		}
		if !strings.Contains(stderr, c.says) || strings.Contains(stderr, "\n") || c.says == "" && stderr != "" {
			t.Errorf("%+v: got %q", c, stderr)
		}
	}
}
