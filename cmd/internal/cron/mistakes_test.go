package cron

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWarningsAboutCommands(t *testing.T) {
	file, bin := newFile(t), t.TempDir()
	for _, program := range []string{"php", "daemon", "simba"} {
		if err := os.WriteFile(filepath.Join(bin, program), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	own, _ := os.Executable()
	for text, want := range map[string]string{
		"PATH=/none\n@daily daemon poll":    "--system",
		"@daily daemon ~/php":               "--system",
		"@daily deploy-7 /opt/poll":         "--system",
		"@daily deploy-7 cd /srv && a":      "--system",
		"@daily deploy-7 php artisan":       "--system",
		"@daily daemon /etc/passwd":         "",
		"@daily php /srv/a.php":             "",
		"@daily cd /srv && a":               "",
		"@daily report weekly":              "",
		"0 0 9 * * MON-FRI report":          "seconds",
		"0 0 9 * * sat,sun report":          "seconds",
		"0 0 9 * * 6#3 report":              "seconds",
		"0 0 9 * * 5L report":               "seconds",
		"0 9 * * * monitor all":             "",
		"@daily sun rise":                   "",
		"0 1 * * * -n report":               "cronie",
		"@daily -q report":                  "cronie",
		"@daily simba lock db -- a":         "SIMBA_STORE",
		"@daily a;/b/simba-all once x -- a": "SIMBA_STORE",
		"@daily simba --id a run x -- a":    "SIMBA_STORE",

		"@daily " + own + " lock db -- a":                            "SIMBA_STORE",
		"@daily simba lock db -- a --store b":                        "SIMBA_STORE",
		"@daily simba jobs --store sqlite:/a; simba once x -- a":     "SIMBA_STORE",
		"@daily simba lock db --store sqlite:/a -- a":                "",
		"@daily SIMBA_STORE=$(cat /etc/url) simba lock db -- a":      "",
		"SIMBA_BACKEND=sqlite:/a\n@daily simba lock db -- a":         "",
		"@daily simba checkpoint load; /srv/simba/tool run; x simba": "",
	} {
		table := file.Check([]byte(strings.ReplaceAll("PATH=~\n"+text, "~", bin)))
		got := strings.Join(table.describe(table.Warnings), "\n")
		if table.Err() != nil || !strings.Contains(got, want) || len(table.Warnings) != min(len(want), 1) {
			t.Errorf("%q: got %q, %v; want %q", text, got, table.Err(), want)
		}
	}
}

func TestFailoverHasNoNoteAndNoDefaultStore(t *testing.T) {
	for failover, rule := range map[bool]string{false: "warn", true: "refuse"} {
		file := newFile(t)
		file.Failover = failover
		table := file.Check([]byte("@daily a"))
		var out strings.Builder
		if err := table.Print(&out, time.Now()); err != nil || strings.Contains(out.String(), "unlike cron") == failover {
			t.Errorf("failover %v: got %v and:\n%s", failover, err, &out)
		}
		l, err := table.launchOf(table.Jobs[0])
		if err != nil || !slices.Contains(l.env, "SIMBA_DEFAULT_STORE="+rule) {
			t.Errorf("failover %v: got %+v, %v", failover, l, err)
		}
	}
}
