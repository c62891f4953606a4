package mysql

// The parts of [backend.Count.Apply], for a row of simba_rate_tally and a count. They are expressions,
// because a statement has no local variables, and a loop would cost several times as much for each key.
//
// v_now is from before the wait for the row, so a later call may have written the row. The key's time
// then stays where it is. A call fails after [Timeout], so a row that is further ahead shows that the
// clock was set back. Such a row moves to v_now.
const (
	isSetBackSQL = "since > v_latest"
	ageSQL       = "(GREATEST(v_now - since, 0) * 1000)" // nanoseconds
	usedSQL      = "IF(forget_at > v_now, GREATEST(used - " + ageSQL + " DIV step, 0), 0)"
	roomSQL      = "IF(" + usedSQL + " > 0, burst + (ahead + " + ageSQL + ") DIV step - used, burst + ahead DIV step)"
	countedSQL   = "IF(" + roomSQL + " < 0, 0, GREATEST(-" + usedSQL + ", LEAST(calls, " + roomSQL + " DIV size * size)))"

	// countRuleSQL updates the row. Each assignment sees the results of those before it. Unless the
	// first one marks the row, none changes it, and the server writes nothing.
	countRuleSQL = `
		writer = IF(` + countedSQL + ` <> 0 OR ` + isSetBackSQL + `, p_writer, writer),
		counted = IF(writer = p_writer, ` + countedSQL + `, counted),
		forget_at = IF(` + isSetBackSQL + `, forget_at - since + v_now, forget_at),
		used = IF(writer = p_writer, ` + usedSQL + ` + counted, used),
		since = CASE WHEN writer <> p_writer THEN since WHEN ` + isSetBackSQL + ` THEN v_now
			ELSE GREATEST(v_now, since) - IF(used > counted, ` + ageSQL + ` MOD step DIV 1000, 0) END,
		forget_at = IF(writer = p_writer AND counted > 0, since + (used * step + 999) DIV 1000, forget_at),
		remove_at = IF(writer <> p_writer OR remove_at - forget_at BETWEEN 0 AND ` + marginSQL + `, remove_at, forget_at + ` + marginSQL + `)`

	// marginSQL is how long a row stays after its key is forgotten, at most: a minute and a bit.
	marginSQL = "(60000000 + GREATEST(forget_at - since, 0) DIV 8)"
)
