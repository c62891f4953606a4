package command

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The files with the commands that users copy, relative to the top folder.
const (
	schedulesPage  = "docs/schedules.md"
	electionsPage  = "docs/elections.md"
	crontabPage    = "docs/cron.md"
	deploymentPage = "docs/deployment.md"
	serviceUnit    = "examples/deploy/mailer@.service"
	crontabUnit    = "examples/deploy/shop-cron.service"
	crontabPods    = "examples/deploy/shop-cron.yaml"
	cronJob        = "examples/deploy/backup.yaml"
	ciSteps        = "examples/deploy/ci-lock.sh"
)

// recipePart returns the first group of a pattern in one of those files.
func recipePart(t *testing.T, page, pattern string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	match := regexp.MustCompile(pattern).FindSubmatch(text)
	if match == nil {
		t.Fatalf("%s has nothing like %s", page, pattern)
	}
	return string(match[1])
}

// startRecipe starts a shell line of a recipe, with the test's store and a short renew interval.
func (w *testEnv) startRecipe(line string) *process {
	w.t.Helper()
	line = strings.Replace(line, "simba", `SIMBA_RENEW_INTERVAL=300ms exec "$0"`, 1)
	return w.startCommand(exec.Command("/bin/sh", "-c", line, binary))
}

// containerCommand returns the command of a container in a manifest, as a shell line.
func containerCommand(t *testing.T, manifest string) string {
	t.Helper()
	list := recipePart(t, manifest, `command: \[(simba, .*)\]`)
	return strings.ReplaceAll(list, ", ", " ")
}

func TestRecipeOfANightlyJob(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("invoices.sh", "#!/bin/sh\necho attempt $SIMBA_ATTEMPT\n")
	p := w.startRecipe(recipePart(t, schedulesPage, "(?s)\n(simba schedule invoices .*?)\n```"))
	w.requestRun("invoices")
	p.expectLine("attempt 1")
}

func TestRecipeOfOneInstance(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("relay.sh", "#!/bin/sh\necho active\nexec sleep 1000\n")
	line := recipePart(t, electionsPage, "\n(simba run .*)\n")
	active := w.startRecipe(line)
	active.expectLine("active")
	standby := w.startRecipe(line)
	active.signal(syscall.SIGTERM)
	standby.expectLine("active")
}

func TestRecipesOfACrontab(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"shell":      recipePart(t, crontabPage, "\n(simba cron --name .*?) +#") + " --http 0",
		"systemd":    recipePart(t, crontabUnit, "ExecStart=/usr/local/bin/(.*)") + " --http 0",
		"Kubernetes": strings.Replace(containerCommand(t, crontabPods), "0.0.0.0:8080", "0", 1),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestEnv(t)
			w.stubSendmail()
			w.writeFile("crontab", strings.Replace(recipePart(t, crontabPage, "(?s)```crontab\n(.*?)```"),
				"30 2 * * *", "@never", 1)) // the backup must not run here, at any time of day
			p := w.startRecipe(strings.Replace(line, "/etc/shop/", "", 1) + " --log-level info")
			page := p.pageURL(w)
			w.requestRun("shop.hello")
			w.waitForLog(p, `text="hello from `)
			w.waitFor("the job's source on the page", func() bool {
				_, body := fetch(t, page)
				return strings.Contains(body, "/crontab:11</small>")
			})
			for _, probe := range []string{"/livez", "/readyz"} {
				if code, body := fetch(t, page.JoinPath(probe)); code != http.StatusOK {
					t.Errorf("%s: %d %s", probe, code, body)
				}
			}
			p.signal(syscall.SIGTERM)
			p.expectExit(143)
		})
	}
}

func TestRecipeOfACronJob(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("backup", "#!/bin/sh\necho $SIMBA_KEY\n")
	w.env = append(w.env, "PATH="+w.home+":"+os.Getenv("PATH"))
	var keys [2]string
	for i := range keys {
		p := w.startRecipe(containerCommand(t, cronJob))
		keys[i] = p.readRest()
		p.expectExit(0)
	}
	if keys[0] == "" || keys[1] == keys[0] { // a new period may begin in between
		t.Errorf("two Jobs have run the keys %q", keys)
	}
}

func TestTheUnitOfACrontabAwaitsMountsAndSurvivesAJob(t *testing.T) {
	wantParts(t, "After", recipePart(t, crontabUnit, "\nAfter=(.*)"), "remote-fs.target", "nss-user-lookup.target")
	wantParts(t, "ExecStart", recipePart(t, crontabUnit, "\nExecStart=(.*)"), "--leave-runs")
	expectEqual(t, "KillMode", recipePart(t, crontabUnit, "\nKillMode=(.*)"), "process")
	expectEqual(t, "OOMPolicy", recipePart(t, crontabUnit, "\nOOMPolicy=(.*)"), "continue")
}

func TestTheUnitOfACrontabShowsFailures(t *testing.T) {
	expectEqual(t, "Type", recipePart(t, crontabUnit, "\nType=(.*)"), "notify")
	expectEqual(t, "final exit codes", recipePart(t, crontabUnit, "\nRestartPreventExitStatus=(.*)"), "64 65")
}

func TestRecipesGiveTimesAndJobsOneZone(t *testing.T) {
	for _, c := range []struct{ page, times, jobs string }{
		{crontabPage, `\nCRON_TZ=(\S+)`, `\nTZ=(\S+)`},
		{cronJob, `timeZone: (\S+)`, `name: TZ, value: ([\w/]+)`},
		{schedulesPage, `simba schedule .*--tz (\S+)`, `export TZ=(\S+)`},
	} {
		expectEqual(t, "the zone in "+c.page, recipePart(t, c.page, c.jobs), recipePart(t, c.page, c.times))
	}
}

func TestARebootFailsTheRunsOfTheUnit(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeFile("crontab", "# simba: name=backup\n@never echo begun; sleep 30\n")
	p := w.startRecipe(recipePart(t, crontabUnit, "ExecStart=/usr/local/bin/(.*)/etc/shop/crontab") + "crontab")
	w.requestRun("shop.backup")
	w.waitForLog(p, "text=begun")

	w.writeScripts(map[string]string{"systemctl": "echo stopping"})
	w.env = append(w.env, "PATH="+w.home+":"+os.Getenv("PATH"), fmt.Sprint("MAINPID=", p.cmd.Process.Pid))
	w.startCommand(exec.Command("sh", "-c", recipePart(t, crontabUnit, `ExecStop=\+(.*)`))).expectExit(0)
	p.signal(syscall.SIGTERM)
	p.expectExit(143)
	code, out, _ := w.run("jobs")
	expectEqual(t, out, code, 1)
}

func TestSupervisorsOfTheRecipesOutlastTheDrain(t *testing.T) {
	for _, c := range []struct{ page, supervisor, limit, unit string }{
		{schedulesPage, schedulesPage, `TimeoutStopSec=(\d+)`, "s"},
		{schedulesPage, serviceUnit, `TimeoutStopSec=(\d+)\n`, "s"},
		{crontabUnit, crontabUnit, `TimeoutStopSec=(\d+)min`, "m"},
		{crontabPods, crontabPods, `GracePeriodSeconds: (\d+) # --drain`, "s"},
	} {
		drain := must(time.ParseDuration(recipePart(t, c.page, `--drain[ =](\d+\w)`)))
		limit := must(time.ParseDuration(recipePart(t, c.supervisor, c.limit) + c.unit))
		if limit <= drain+time.Duration(defaultGrace.duration) {
			t.Errorf("%s kills after %v, but %s drains for %v", c.supervisor, limit, c.page, drain)
		}
	}
}

func TestRecipeOfALockOverSeveralSteps(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.writeScripts(map[string]string{"simba": "exec " + binary + ` "$@"`, "deploy.sh": "true"})
	w.env = append(w.env, "PATH="+w.home+":"+os.Getenv("PATH"))
	steps := strings.Split(recipePart(t, ciSteps, "(?s)(# First step.*)"), "\n\n")
	run := func(step, want int) {
		t.Helper()
		p := w.startCommand(exec.Command("sh", "-ec", steps[step]))
		p.readRest() // a runner waits for the end of the output
		p.expectExit(want)
	}
	run(0, 0)
	run(1, 0)
	expectEqual(t, "held between the steps", w.status("deploy").Held, true)
	run(2, 0)
	w.waitFor("the release", func() bool { return w.vacant("deploy") })
	run(1, 1)
}
