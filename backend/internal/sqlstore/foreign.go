package sqlstore

import (
	"fmt"
	"regexp"
	"strings"
)

var (
	comment = regexp.MustCompile(`--.*`)
	// columnDefinition matches the name of a column before its type. Keywords are in upper case.
	columnDefinition = regexp.MustCompile(`[(,]\s*([a-z_]+)\s+\w`)
)

// Columns returns the columns with which a table is created, and nil for other objects.
func (o Object) Columns() (columns []string) {
	if !strings.HasPrefix(o.Name, "table ") {
		return nil
	}
	for _, m := range columnDefinition.FindAllStringSubmatch(comment.ReplaceAllString(o.SQL, ""), -1) {
		columns = append(columns, m[1])
	}
	return columns
}

// CheckTables returns an error if a table has the name of one of the objects, but lacks one of its
// columns. Simba has not created such a table, and must not change its rows. has reports whether
// the database has an object, such as "table lease" or "column lease.token".
func CheckTables(objects []Object, has func(name string) bool) error {
	for _, object := range objects {
		table := strings.TrimPrefix(object.Name, "table ")
		for _, column := range object.Columns() {
			if has(object.Name) && !has("column "+table+"."+column) {
				return fmt.Errorf("the table %s belongs to another application, because it has no column %s", table, column)
			}
		}
	}
	return nil
}
