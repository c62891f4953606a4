package pgtest

import (
	"fmt"
	"os"
	"time"

	"github.com/simba-go/simba/simbatest/internal/resource"
)

// startOfCases returns the virtual time at which the cases begin. By default, that is the next
// midnight, so a row that the migration has stamped with time.Now is in the past.
func startOfCases() (time.Time, error) {
	const day = 24 * time.Hour
	text := os.Getenv(resource.DateVariable)
	if text == "" {
		return time.Now().UTC().Truncate(day).Add(day), nil
	}
	date, err := time.Parse(time.DateOnly, text)
	if err != nil || date.Year() < 2000 || date.Year() > 2099 {
		return time.Time{}, fmt.Errorf("invalid %s %q: want a date from 2000-01-01 to 2099-12-31", resource.DateVariable, text)
	}
	return date, nil
}
