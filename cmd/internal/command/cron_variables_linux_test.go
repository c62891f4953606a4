package command

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

func TestCronPassesVariablesByPattern(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	url := w.sqliteURL("leases")
	w.env = append(w.env, "SHOP_DIR=/srv", "SHOP_COPY="+url, "SHOP_NAMED="+url, "OTHER=hunter2")
	w.writeFile("crontab", "HOME=~\n# simba: name=x\n@never env >env; true $OTHER\n")
	flags := []string{"--keep-env", "SHOP_*,SIMBA_*,SHOP_NAMED"}
	warnings := []string{"a pattern of --keep-env does not pass on SHOP_COPY,", "--keep-env OTHER"}
	code, checked, _ := w.run(append([]string{"cron", "--check", "crontab"}, flags...)...)
	expectEqual(t, "the exit code of --check", code, 0)
	wantParts(t, "--check", checked, warnings...)

	p := w.startCron(flags...)
	w.requestRun("cron.x")
	w.waitForLog(p, "has succeeded")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	wantParts(t, "the log", p.stderr.String(), warnings...)
	env := w.contentOf("env")
	wantParts(t, "the job's variables", env, "SHOP_DIR=/srv\n", "SHOP_NAMED="+url)
	if strings.Count(env, url) != 1 || strings.Contains(env+checked+p.stderr.String(), "hunter2") {
		t.Errorf("the job has too many variables, or a warning shows a value:\n%s%s%s", env, checked, p.stderr.String())
	}
}

func TestCheckpointInAPlainLineNamesExclusive(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", fmt.Sprintf("HOME=~\n# simba: name=x\n@never %s checkpoint load 2>err; echo code $? >>err\n", binary))
	p := w.startCron("--failover")
	w.requestRun("cron.x")
	w.waitForLog(p, "has succeeded")
	wantParts(t, "the error", w.contentOf("err"), "# simba: exclusive", "code 64")
}

func TestCheckWarnsOfADumpOfTheStore(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "@daily mysqldump shop >/srv/shop.sql\n")
	for url, want := range map[string]bool{
		"mysql://app@127.0.0.1:1/shop": true, "mysql://app@127.0.0.1:1/leases": false, w.sqliteURL("shop"): false,
	} {
		out := w.mustRun("cron", "--check", "crontab", "--store", url)
		expectEqual(t, "a warning with "+url, strings.Contains(out, "--single-transaction"), want)
	}
}
