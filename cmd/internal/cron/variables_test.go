package cron

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestWarningAboutVariablesOfSimbaOnly(t *testing.T) {
	for _, name := range []string{"DUMP_DIR", "DUMP_AGE", "HOSTNAME", "PWD", "SIMBA_TICK"} {
		t.Setenv(name, "hunter2")
	}
	t.Setenv("EMPTY", "")
	t.Setenv("PATH", t.TempDir()) // avoids warnings about programs
	for text, want := range map[string]string{
		"@daily find $DUMP_DIR -delete":                          "DUMP_DIR",
		`@daily find "${DUMP_DIR}/a" -mtime $DUMP_AGE $DUMP_DIR`: "DUMP_DIR,DUMP_AGE",
		`@daily echo "it's # $DUMP_DIR" 'a'`:                     "DUMP_DIR",
		"@daily ls ${DUMP_DIR:-/srv}":                            "DUMP_DIR",
		"@daily flock /a.lock sh -ec 'ls $DUMP_DIR'":             "DUMP_DIR",
		"@daily docker run -e DUMP_DIR=$DUMP_DIR shop":           "DUMP_DIR",
		"@daily OLD_DUMP_DIR=/srv; ls $DUMP_DIR":                 "DUMP_DIR",
		"@daily echo $HOSTNAME":                                  "HOSTNAME",
		"SHELL=/bin/bash\n@daily echo $HOSTNAME":                 "",
		"@daily DUMP_DIR=/srv; ls $DUMP_DIR":                     "",
		"@daily for DUMP_DIR in a b; do ls $DUMP_DIR; done":      "",
		"@daily ls | while read -r DUMP_DIR; do ls $DUMP_DIR":    "",
		`@daily awk '{print $DUMP_DIR}' \$DUMP_DIR "\$DUMP_DIR"`: "",
		"@daily ls # $DUMP_DIR":                                  "",
		"@daily cat%$DUMP_DIR":                                   "",
		"@daily . /etc/shop.env; ls $DUMP_DIR":                   "",
		"BASH_ENV=/etc/shop.env\n@daily ls $DUMP_DIR":            "",
		"DUMP_DIR=\n@daily ls $DUMP_DIR":                         "",
		"@daily ls $PATH $PWD $SIMBA_TICK $EMPTY $DUMP_DIRS":     "",
	} {
		file := newFile(t)
		got := fmt.Sprint(file.Check([]byte(text)).Warnings)
		_, advised, _ := strings.Cut(strings.TrimRight(got, "}]"), "--keep-env ")
		if advised != want || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %s, want a warning about %q", text, got, want)
		}
		file.KeepEnv = strings.Split(want, ",")
		if got := fmt.Sprint(file.Check([]byte(text)).Warnings); strings.Contains(got, "--keep-env") {
			t.Errorf("%q with --keep-env: got %s", text, got)
		}
	}
}

func TestKeep(t *testing.T) {
	for _, name := range []string{"SHOP_A", "SHOP_A.B", "SHOP", "MY_SHOP_B", "SIMBA_LEASE", "HOME", "USER"} {
		t.Setenv(name, "plain")
	}
	t.Setenv("SHOP_URL", "secret")
	for _, c := range []struct {
		names          string
		system         bool
		kept, withheld string
	}{
		{"", false, "", ""},
		{"SHOP_URL SIMBA_LEASE HOME SHOP_? UNSET", true, "HOME SHOP_? SHOP_URL SIMBA_LEASE UNSET", ""},
		{"SHOP_*", false, "SHOP_A SHOP_A.B", "SHOP_URL"},
		{"SHOP_U* SHOP_URL", false, "SHOP_URL", ""},
		{"*_B *.B [*", false, "MY_SHOP_B SHOP_A.B", ""},
		{"*", false, "HOME MY_SHOP_B SHOP SHOP_A SHOP_A.B USER", "SHOP_URL"},
		{"*", true, "MY_SHOP_B SHOP SHOP_A SHOP_A.B", "SHOP_URL"},
	} {
		file := &File{System: c.system}
		file.Keep(strings.Fields(c.names), func(value string) bool { return value == "secret" })
		kept := slices.DeleteFunc(file.KeepEnv, func(name string) bool { // the machine's own variables
			return os.Getenv(name) != "plain" && name != "SHOP_URL" && !slices.Contains(strings.Fields(c.names), name)
		})
		slices.Sort(kept)
		if strings.Join(kept, " ") != c.kept || strings.Join(file.withheld, " ") != c.withheld {
			t.Errorf("%+v: kept %q, and withheld %q", c, kept, file.withheld)
		}
	}
}
