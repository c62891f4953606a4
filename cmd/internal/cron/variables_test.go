package cron

import (
	"fmt"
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

		"@daily /bin/bash -l -c 'find $DUMP_DIR'":                    "DUMP_DIR",
		"@daily bash -lc 'find $DUMP_DIR'":                           "DUMP_DIR",
		"@daily bash --login -euo pipefail -c 'find $DUMP_DIR | wc'": "DUMP_DIR",
		"@daily bash -c -- 'find $DUMP_DIR'":                         "DUMP_DIR",
		`@daily bash -l -c 'echo '\''$DUMP_AGE'\'' $DUMP_DIR'`:       "DUMP_DIR",
		"@daily su -s /bin/sh app -c 'find $DUMP_DIR'":               "DUMP_DIR",
		`@daily su "$DUMP_AGE" --command 'find $DUMP_DIR'`:           "DUMP_AGE,DUMP_DIR",
		"@daily flock -w 5 /run/docker.lock -c 'find $DUMP_DIR'":     "DUMP_DIR",
		"@daily ssh db true && sh -c 'find $DUMP_DIR'":               "DUMP_DIR",
		"@daily flock $(docker info) -c 'true'; sh -c 'a $DUMP_DIR'": "DUMP_DIR",
		`@daily docker exec db sh -c "find $DUMP_DIR"`:               "DUMP_DIR",
		"@daily docker exec db sh -c 'find $DUMP_DIR'":               "",
		"@daily docker exec $(a | b) bash -lc 'find $DUMP_DIR'":      "",
		"@daily docker exec `a | b` su -c 'find $DUMP_DIR'":          "",
		"@daily flock /a /bin/docker exec db sh -c 'find $DUMP_DIR'": "",
		"@daily kubectl exec db -- sh -c 'find $DUMP_DIR'":           "",
		"@daily ssh db bash -l -c 'find $DUMP_DIR'":                  "",
		"@daily ssh -c aes128-ctr db 'find $DUMP_DIR'":               "",
		"@daily flock /a.lock psql -c 'select $DUMP_DIR'":            "",
		"@daily bash report.sh -c '$DUMP_DIR'":                       "",
		"@daily DUMP_DIR=/srv bash -lc 'find $DUMP_DIR'":             "",
		"@daily bash -lc '. /etc/shop.env; find $DUMP_DIR'":          "",
		"@daily bash -lc 'echo $HOSTNAME'":                           "",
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
