package cron

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningAboutADumpThatLocksTheStore(t *testing.T) {
	for command, want := range map[string]bool{
		"mysqldump shop": true,
		"/usr/bin/mariadb-dump -h db -u app 'shop' | gzip": true,
		"sh -c 'mysqldump --databases blog shop'":          true,
		"mysqldump -A >/srv/all.sql":                       true,
		"mysqldump -u blog --all-databases":                true,
		"mysqldump --user blog $DATABASE":                  true,
		"echo shop | xargs mysqldump -u app >a":            true,
		"mysqldump -x blog":                                true,
		"mysqldump --skip-opt --master-data=2 blog":        true,
		"mysqldump --lock-tables=true shop":                true,
		"mysqldump --single-transaction a; mysqldump shop": true,
		"mysqldump shop; mysqldump --single-transaction a": true,

		"mysqldump --single-transaction shop":             false,
		"mysqldump -p'a;b' shop --single-transaction":     false,
		"mysqldump --single-transaction --master-data -A": false,
		"mysqldump --skip-lock-tables shop":               false,
		"mysqldump --lock-tables=false shop":              false,
		"mysqldump -u shop -p$PASSWORD blog >$DIR/shop":   false,
		"mysqldump -B blog wiki | ssh shop cat":           false,
		"rm /var/log/mysqldump.log shop":                  false,
		"pg_dump shop":                                    false,
	} {
		for _, database := range []string{"shop", ""} {
			file := newFile(t)
			file.MySQLDatabase = database
			got := fmt.Sprint(file.Load([]byte("@daily " + command)).Warnings)
			if strings.Contains(got, "--single-transaction") != (want && database != "") {
				t.Errorf("%s with the store in %q: got %s", command, database, got)
			}
		}
	}
}
