package sqlstore

import (
	"regexp"
	"strings"
	"time"

	"github.com/simba-go/simba/backend"
)

// Object is a part of a schema that a migration creates if it is missing.
type Object struct {
	// Name is its kind and its name, such as "table lease" or "column lease.free".
	Name string
	// SQL creates it.
	SQL string
}

// Objects splits an SQL file in which a line "-- object: NAME" begins each object.
func Objects(file string) (objects []Object) {
	for _, part := range strings.Split(file, "\n-- object: ")[1:] {
		name, sql, _ := strings.Cut(part, "\n")
		objects = append(objects, Object{strings.TrimSpace(name), strings.TrimSpace(sql)})
	}
	return objects
}

var commentOrSpace = regexp.MustCompile(`--.*|\s+`)

// SameCode reports whether two routines differ only in comments and white space, which the
// command-line clients of databases do not preserve.
func SameCode(a, b string) bool {
	return a == b || commentOrSpace.ReplaceAllString(a, "") == commentOrSpace.ReplaceAllString(b, "")
}

// MaxSilence is how long a server waits for the next statement of a migration. It then ends the
// connection, so that a frozen process or a dead machine keeps no lock. A statement may take longer.
const MaxSilence = 10 * time.Second

// Step is one change of a migration.
type Step struct {
	// Text describes the change to the user.
	Text string
	// SQL has the statements that make it.
	SQL []string
}

// Plan has the steps of a migration, in order.
type Plan []Step

// Add appends a step.
func (p *Plan) Add(text string, sql ...string) { *p = append(*p, Step{text, sql}) }

// Migration describes the steps.
func (p Plan) Migration() (m backend.Migration) {
	for _, step := range p {
		m.Steps = append(m.Steps, step.Text)
	}
	return m
}
