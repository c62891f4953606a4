package cron

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWarningAboutTheZoneOfDate(t *testing.T) {
	// This zone file has no transitions, and one offset of nine hours.
	tokyo := filepath.Join(t.TempDir(), "localtime")
	data := "TZif" + strings.Repeat("\x00", 35) + "\x01\x00\x00\x00\x04" + "\x00\x00\x7e\x90\x00\x00" + "JST\x00"
	if err := os.WriteFile(tokyo, []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	const dump = `@daily dump >shop-$(date +\%F).sql`
	for _, c := range []struct {
		text, times, machine, ownTZ string
		want                        int
	}{
		{text: dump, times: "Asia/Tokyo", want: 1},
		{text: dump, times: "Europe/London", want: 1},
		{text: dump, times: "UTC"},
		{text: dump, times: "UTC", machine: tokyo, want: 1},
		{text: dump, times: "Asia/Tokyo", machine: tokyo},
		{text: dump, times: "Asia/Tokyo", ownTZ: "Asia/Tokyo"},
		{text: dump, times: "Asia/Tokyo", machine: tokyo, ownTZ: "UTC", want: 1},
		{text: dump, times: "Asia/Tokyo", ownTZ: "JST-9"},
		{text: dump + "\n@daily date\nCRON_TZ=Europe/Berlin\n@daily echo `/bin/date`", times: "Asia/Tokyo", want: 2},
		{text: "CRON_TZ=Asia/Tokyo\nTZ=Asia/Tokyo\n" + dump, times: "UTC"},
		{text: "CRON_TZ=Asia/Tokyo\nTZ=UTC\n" + dump, times: "UTC"},
		{text: `@daily [ "$(date -d tomorrow +\%d)" = 01 ] && close`, times: "Asia/Tokyo", want: 1},
		{text: `@daily echo $(date -u) $(date +\%F)`, times: "Asia/Tokyo", want: 1},
		{text: `@daily echo $(date -u +\%F) $(date +\%s)`, times: "Asia/Tokyo"},
		{text: "@daily TZ=Asia/Tokyo date", times: "Asia/Tokyo"},
		{text: "@daily update --date today /srv/date date.txt", times: "Asia/Tokyo"},
		{text: `@daily echo up to date; psql -c "delete from t where date < now()"`, times: "Asia/Tokyo"},
		{text: `@daily sort --key date f; date -Ru; ssh h date; docker exec c date`, times: "Asia/Tokyo"},
		{text: `@daily bash -l -c 'date'`, times: "Asia/Tokyo", want: 1},
		{text: `@daily if true; then /usr/bin/date >f; fi`, times: "Asia/Tokyo", want: 1},
		{text: "@reboot date", times: "Asia/Tokyo"},
	} {
		t.Setenv("TZ", c.ownTZ)
		if c.ownTZ == "" {
			os.Unsetenv("TZ")
		}
		file := newFile(t)
		file.Zone, file.zoneFile = func() (string, error) { return c.times, nil }, c.machine
		if c.machine == "" {
			file.zoneFile = tokyo + ".missing"
		}
		if got := fmt.Sprint(file.Load([]byte(c.text)).Warnings); strings.Count(got, " and TZ=") != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
