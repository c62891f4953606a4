package command

import (
	"strings"
	"syscall"
	"testing"
)

func TestCronHidesTheValuesOfSecretVariables(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.env = append(w.env, "SHOP_PASSWORD=hunter2")
	w.writeFile("crontab", "API_TOKEN=tiger7391\nREGION=north\n# simba: name=x\n@never set -x; false deploy:$API_TOKEN $SHOP_PASSWORD $REGION\n")
	p := w.startCron("--keep-env", "SHOP_PASSWORD")
	w.run("jobs", "run", "cron.x", "--wait")
	_, record, _ := w.run("jobs", "--json")
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	for place, text := range map[string]string{"the record": record, "the log": p.stderr.String()} {
		wantParts(t, place, text, "false deploy:xxxxx xxxxx north")
		if strings.Contains(text, "tiger7391") || strings.Contains(text, "hunter2") {
			t.Errorf("%s has a secret:\n%s", place, text)
		}
	}
}
