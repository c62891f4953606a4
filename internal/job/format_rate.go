package job

import (
	"strconv"
	"strings"
)

// RateInfix is part of each [RateName].
const RateInfix = ":simba.rate."

const ratePrefix = "rate "

// RateName returns the lease whose note says when a key of a limiter has paid for all its calls.
func RateName(name, key string) string { return derive(name, "rate."+HexDigest(key)) }

// RateText returns the note of a key that has paid at this time, in nanoseconds since 1970.
func RateText(paidAt int64) string { return ratePrefix + strconv.FormatInt(paidAt, 10) }

// ParseRate returns the time in a [RateText]. It ignores further words, so that the format can grow.
func ParseRate(text string) (paidAt int64, ok bool) {
	fields, ok := strings.CutPrefix(text, ratePrefix)
	number, _, _ := strings.Cut(fields, " ")
	paidAt, err := strconv.ParseInt(number, 10, 64)
	return paidAt, ok && err == nil && paidAt >= 0
}
