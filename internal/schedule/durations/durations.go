// Package durations parses durations as people write them in flags and variables.
package durations

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Parse is like [time.ParseDuration], and also accepts the units d for 24 hours and w for seven
// times that, as in 1d, 1.5d and 2w3d12h.
func Parse(s string) (time.Duration, error) {
	if !strings.ContainsAny(s, "dw") {
		if d, err := time.ParseDuration(s); err == nil {
			return d, nil
		}
	} else if d, ok := parseWithDays(s); ok {
		return d, nil
	}
	return 0, fmt.Errorf("invalid duration %q: want a number with a unit, such as 500ms, 15s, 2m, 24h, 1d or 2w", s)
}

func parseWithDays(s string) (total time.Duration, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	const digits = "0123456789."
	for s != "" {
		number := s[:len(s)-len(strings.TrimLeft(s, digits))]
		unit := s[len(number):]
		if end := strings.IndexAny(unit, digits); end >= 0 {
			unit = unit[:end]
		}
		s = s[len(number)+len(unit):]
		factor := time.Duration(1)
		switch unit {
		case "d":
			unit, factor = "h", 24
		case "w":
			unit, factor = "h", 7*24
		}
		d, err := time.ParseDuration(number + unit)
		if err != nil || unit == "" || d > (math.MaxInt64-total)/factor {
			return 0, false
		}
		total += d * factor
	}
	if negative {
		total = -total
	}
	return total, true
}
