package cron

import (
	"regexp"
	"strings"

	"github.com/simba-go/simba/cmd/internal/crontab"
)

var (
	dumpProgram = regexp.MustCompile("(?:^|[\\s/;&|('\"`])(?:mysqldump|mariadb-dump)['\"]?\\s")
	// locksNoTable and locksAllTables match options of a dump. The second ones win, unless the dump
	// uses a transaction.
	locksNoTable   = regexp.MustCompile(`(?i)\s--(?:skip[-_]lock[-_]tables|skip[-_]opt|lock[-_]tables=(?:false|off|0))\b`)
	locksAllTables = regexp.MustCompile(`\s(?:-x|--lock[-_]all[-_]tables|--(?:master|source)[-_]data)\b`)
	inTransaction  = regexp.MustCompile(`\s--single[-_]transaction\b`)
	// dumpLogin matches the options whose values may be like the name of a database.
	dumpLogin = regexp.MustCompile(`\s(?:-[uhPS]|--user|--host)\s+\S+|\s-p` + shellValue)
)

// checkDump warns of a backup that locks the tables of the store, so that no lease can be renewed.
func (t *Table) checkDump(j *crontab.Job) {
	if t.file.MySQLDatabase == "" {
		return
	}
	for _, arguments := range dumpProgram.Split(j.Command, -1)[1:] {
		if dumpLocks(" "+arguments, t.file.MySQLDatabase) {
			t.Warn(j.Line, "if this dump is of the store's server, it locks simba's tables, and a long one ends all terms; "+
				"add --single-transaction")
			return
		}
	}
}

// dumpLocks reports whether a dump may lock a database. Further commands may follow its arguments.
func dumpLocks(arguments, database string) bool {
	arguments = dumpLogin.ReplaceAllString(arguments, "")
	arguments = strings.NewReplacer(`"`, "", "'", "").Replace(arguments)
	switch {
	case inTransaction.MatchString(arguments):
		return false
	case locksNoTable.MatchString(arguments) && !locksAllTables.MatchString(arguments):
		return false
	}
	if end := strings.IndexAny(arguments, ";&|<>"); end >= 0 {
		arguments = strings.TrimSuffix(arguments[:end], " 2")
	}
	return locksAllTables.MatchString(arguments) || !namesOnlyOthers(strings.Fields(arguments), database)
}

// namesOnlyOthers reports whether the arguments of a dump clearly leave a database out.
func namesOnlyOthers(arguments []string, database string) (namesOne bool) {
	for _, word := range arguments {
		switch {
		case word == "-A", word == "--all-databases":
			return false
		case word[0] == '-':
		case strings.EqualFold(strings.TrimRight(word, ")"), database), strings.ContainsAny(word, "$`{"):
			return false
		default:
			namesOne = true
		}
	}
	return namesOne
}
