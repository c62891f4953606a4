package command

import (
	"os"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestRelativePathInTheVariableCreatesNoFile(t *testing.T) {
	t.Parallel()
	for _, url := range []string{"sqlite:new.db", "sqlite:./new.db", ` "SQLite:new.db" `} {
		w := newTestEnv(t)
		w.env = append(w.env, storeVar+"="+url)
		for _, line := range []string{"once x --key k -- echo ran", "lock x -- echo ran", "migrate", "doctor", "status"} {
			code, stdout, stderr := w.run(strings.Fields(line)...)
			if code != exit.Usage || stdout != "" || !strings.Contains(stderr, w.path("new.db")) {
				t.Errorf("%s, %s: got %d, %q and %q; want a usage error with the full path", url, line, code, stdout, stderr)
			}
		}
		if _, err := os.Stat(w.path("new.db")); err == nil {
			t.Errorf("%s: the file was created", url)
		}
		// The flag applies to one call, so it may create the file. The variable then finds it.
		w.expect(t, 0, "ran", "once", "x", "--key", "k", "--store", url, "--", "echo", "ran")
		w.expect(t, 3, "", "once", "x", "--key", "k", "--skipped-code", "3", "--", "echo", "again")
	}
}
