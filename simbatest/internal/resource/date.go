package resource

import "time"

// DateVariable is the environment variable with the date on which the cases of pgtest begin.
const DateVariable = "SIMBATEST_DATE"

// TooEarly is the error of an [Abort] in the setup, with which a resource asks for a later virtual
// time. The check then starts again, and no case begins before Start.
type TooEarly struct{ Start time.Time }

// Error implements error.
func (e TooEarly) Error() string {
	return "virtual time is before " + e.Start.Format(time.DateOnly) + "; use this resource only in the setup of simbatest.Check"
}
