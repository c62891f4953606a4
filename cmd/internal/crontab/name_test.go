package crontab

import (
	"slices"
	"strings"
	"testing"
)

func namesIn(text string, config Config) (names []string) {
	config.Zone = inBerlin
	for _, j := range Parse([]byte(text), config).Jobs {
		names = append(names, j.Name)
	}
	slices.Sort(names)
	return names
}

// Processes of different releases must agree on these names. Never update them.
func TestNamesAreAStoredFormat(t *testing.T) {
	for _, c := range []struct {
		text   string
		config Config
		want   string
	}{
		{shop, Config{}, "dump-db-d6a36302 remind-09fd6135"},
		{shop, Config{Named: true}, "dump-db-50270d50 remind-5fa98b1e"},
		{"@daily root sync\n@weekly root sync", Config{System: true}, "sync-e98a243b sync-e98a243b-2"},
	} {
		if got := strings.Join(namesIn(c.text, c.config), " "); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestReadablePartOfAName(t *testing.T) {
	for command, want := range map[string]string{
		"dump-db | gzip > x":                                   "dump-db",
		"cd /srv/app && ./sync-stock >> log 2>&1":              "sync-stock",
		"flock -n /tmp/queue.lock work-queue":                  "work-queue",
		"source ~/.profile && cd $APP && ./Nightly_Load.sh":    "nightly-load",
		"A=b nice -n 19 timeout 5m $HOME/bin/report":           "report",
		"/usr/bin/php8.2 /var/www/artisan schedule:run":        "artisan-schedule-run",
		"$PYTHON manage.py clearsessions":                      "manage-clearsessions",
		"bash -lc 'cd /app && bundle exec rake db:clean'":      "rake-db-clean",
		"bash -c 'sleep $((RANDOM % 9))' && python3 -m tool":   "tool",
		"test -x /a || { cd / && run-parts /etc/cron.daily; }": "run-parts-cron-daily",
		"[ -x /usr/lib/clean ] && /usr/lib/clean":              "clean",
		"unlock hunter2":                                     "unlock",
		"$CURL https://app:hunter2@host":                     "curl",
		`P="my hunter2;x" login`:                             "login",
		`"$A/run-with-lockfile.sh" -n "$B/x.lock" "$A/send"`: "send",
		"login hunter2":                                      "login",
		"sleep 5":                                            "job",
		"./备份.sh":                                            "job",
		strings.Repeat("a", 99):                              strings.Repeat("a", 40),
	} {
		if got := programOf(command); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}

func TestWhatANameDependsOn(t *testing.T) {
	const original = "DB=shop\nAPI_KEY=1\n0 3 * * * backup all%yes\n@daily report\n"
	edit := func(old, new string) string { return strings.Replace(original, old, new, 1) }
	for _, c := range []struct {
		edit, text         string
		same, sameWithName bool
	}{
		{"times", edit("0 3 * * *", "@weekly"), true, true},
		{"place", "DB=shop\nAPI_KEY=1\n@daily report\n\n# moved\n0 3 * * * backup all%yes", true, true},
		{"blanks", edit("backup all", "backup \t all"), true, true},
		{"options", edit("0 3", "# simba: attempts=2\n0 3"), true, true},
		{"cron's variables", "PATH=/bin\nMAILTO=a\nCRON_TZ=UTC\nSHELL=/bin/bash\nLANG=C\n" + original, true, true},
		{"a secret", edit("KEY=1", "KEY=2"), true, true},
		{"a variable below", original + "DB=blog\n", true, true},
		{"a variable above", edit("shop", "blog"), false, true},
		{"the folder", "HOME=/srv/blog\n" + original, false, true},
		{"an argument", edit("all", "new"), false, false},
		{"the input", edit("yes", "no"), false, false},
	} {
		for named, want := range map[bool]bool{false: c.same, true: c.sameWithName} {
			before, after := namesIn(original, Config{Named: named}), namesIn(c.text, Config{Named: named})
			if slices.Equal(before, after) != want {
				t.Errorf("an edit of %s (named: %v) turns %v into %v", c.edit, named, before, after)
			}
		}
	}
	if names := namesIn("@daily ann a\n@daily bob a", Config{System: true}); len(names[0]) != len(names[1]) {
		t.Errorf("the jobs of two users count as copies: %v", names)
	}
}
