package cron

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// The first three cases are as in Debian's cron, which runs the last two in its spool folder.
func TestEnvironmentAndFolder(t *testing.T) {
	t.Setenv("KEPT", "1")
	t.Setenv("SIMBA_STORE", "postgres://app:hunter2@db")
	t.Setenv("TZ", "")
	os.Unsetenv("TZ") // the jobs would get it
	file, home := newFile(t), t.TempDir()
	for _, c := range []struct{ variables, home, keep, dir, env string }{
		{"", home, "", home, "HOME=~ LOGNAME=ann PATH=/usr/bin:/bin SHELL=/bin/sh"},
		{"HOME=/usr\nPATH=/x\nLOGNAME=x", home, "", "/usr", "HOME=/usr LOGNAME=ann PATH=/x SHELL=/bin/sh"},
		{"SHELL=/bin/bash\nA=b", home, "", home, "A=b HOME=~ LOGNAME=ann PATH=/usr/bin:/bin SHELL=/bin/bash"},
		{"PATH=/x", home, "KEPT PATH UNSET", home, "HOME=~ KEPT=1 LOGNAME=ann PATH=/x SHELL=/bin/sh"},
		{"", "/nonexistent", "", "/", "HOME=/nonexistent LOGNAME=ann PATH=/usr/bin:/bin SHELL=/bin/sh"},
		{"HOME=/nonexistent", home, "", "", ""},
	} {
		file.KeepEnv = strings.Fields(c.keep)
		table := file.Check([]byte(c.variables + "\n@daily a"))
		table.accounts[""] = &account{name: "ann", home: c.home}
		l, err := table.launchOf(table.Jobs[0])
		if err != nil {
			l = new(Launch)
		}
		if env := strings.ReplaceAll(strings.Join(l.env, " "), home, "~"); env != c.env || l.dir != c.dir {
			t.Errorf("%q: got %s in %q, %v", c.variables, env, l.dir, err)
		}
	}
}

func TestWhatThisMachineCannotRun(t *testing.T) {
	file := newFile(t)
	file.Path, file.System = "f", true
	const text = "@daily no-such-user a\nSHELL=bash\n@daily root b\nSHELL=/no/sh\n@daily nobody c\n"
	want := []string{
		"f:1: this machine has no user", `f:3: SHELL: invalid shell "bash"`, "f:5: SHELL: this machine has no",
	}
	if os.Geteuid() != 0 {
		want = append(want, "f:3: only root can run a job as the user root")
	}
	refused, checked := file.Load([]byte(text)).Err().Error(), file.Check([]byte(text))
	for i, problem := range want {
		isWarning := slices.ContainsFunc(checked.describe(checked.Warnings), func(warning string) bool {
			return strings.HasPrefix(warning, problem) && strings.HasSuffix(warning, "will refuse to start")
		})
		if !strings.Contains(refused, problem) || isWarning != (i > 0) {
			t.Errorf("%s is a warning of a check: %v; the errors of a start:\n%s", problem, isWarning, refused)
		}
	}
}

func TestCheckWarnsOfAHomeThatCannotBeEntered(t *testing.T) {
	file, dir := newFile(t), t.TempDir()
	for home, want := range map[string]int{dir: 0, dir + "/missing": 1, "/bin/sh": 1, "shop": 1} {
		text := []byte("HOME=" + home + "\n@daily true\n@daily false\n")
		checked := file.Check(text)
		if got := checked.describe(checked.Warnings); strings.Count(strings.Join(got, ""), "will refuse each run") != want {
			t.Errorf("%s: got the warnings %q", home, got)
		}
		var report strings.Builder
		if err := checked.PrintJSON(&report, time.Now()); err != nil || strings.Count(report.String(), "runs_refused") != want {
			t.Errorf("%s: got the JSON %s, %v", home, &report, err)
		}
		if checked.Err() != nil || file.Load(text).Err() != nil { // the folder may be mounted later
			t.Errorf("%s: the file is refused", home)
		}
	}
}

func TestPrint(t *testing.T) {
	file := newFile(t)
	file.Path = "f"
	table := file.Check([]byte(`CRON_TZ=Europe/Berlin
# simba: name=backup attempts=3
30 2 * * * mysqldump -phunter2%yes
@reboot root warm-up
`))
	var out strings.Builder
	if err := table.Print(&out, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	want := `LINE  NAME                TIMES       NEXT RUN                            COMMAND
3     cron.backup         30 2 * * *  Fri 2027-01-01 02:30 Europe/Berlin  (attempts=3, with input) mysqldump -pxxxxx
4     cron.root-2e9e05c2  @reboot     at each start, on each machine      root warm-up

warning: f:4: the command starts with the name of a user; for a file with users, add --system

` + differences + "\n"
	if out.String() != want {
		t.Errorf("got:\n%s", &out)
	}
}
