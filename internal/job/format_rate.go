package job

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// RateInfix is part of each [RateName].
const RateInfix = ":simba.rate."

const ratePrefix = "rate "

// UnknownPeriod is the period of the calls in a note of v0.18, which has only a time.
const UnknownPeriod = 0

// RateName returns the lease whose note has the calls of a key of a limiter.
func RateName(name, key string) string { return derive(name, "rate."+HexDigest(key)) }

// TallyKey returns the key under which a store counts the calls of a [RateName] for one period.
func TallyKey(rateName string, period time.Duration) string {
	return rateName + " " + strconv.FormatInt(int64(period), 10)
}

// ParseTallyKey returns the arguments of [TallyKey].
func ParseTallyKey(key string) (rateName string, period time.Duration, ok bool) {
	rateName, number, _ := strings.Cut(key, " ")
	n, err := strconv.ParseInt(number, 10, 64)
	return rateName, time.Duration(n), err == nil
}

// RateNote is the note of a [RateName]. Its times are in nanoseconds since 1970.
type RateNote struct {
	// PaidAt is when the key has regained all its calls.
	PaidAt  int64
	Periods []RatePeriod // in no particular order
}

// RatePeriod has the calls of a key for the limit with one period.
type RatePeriod struct {
	Period time.Duration // of the limit
	Used   int64         // the calls that the key has used
	Since  int64         // the key has been regaining them from then on
	Until  int64         // they are forgotten then
}

// Text returns the text of the note.
func (n RateNote) Text() string {
	text := ratePrefix + strconv.FormatInt(n.PaidAt, 10)
	for _, p := range n.Periods {
		text += fmt.Sprintf(" %d:%d:%d:%d", p.Period, p.Used, p.Since, p.Until)
	}
	return text
}

// ParseRate returns the note with a text. It ignores unknown words, so that the format can grow.
func ParseRate(text string) (n RateNote, ok bool) {
	fields, ok := strings.CutPrefix(text, ratePrefix)
	words := strings.Split(fields, " ")
	for _, word := range words[1:] {
		if p, ok := parseRatePeriod(word); ok {
			n.Periods = append(n.Periods, p)
		}
	}
	var err error
	if n.PaidAt, err = strconv.ParseInt(words[0], 10, 64); len(n.Periods) == 0 {
		n.Periods = []RatePeriod{{Period: UnknownPeriod, Until: n.PaidAt}}
	}
	return n, ok && err == nil && n.PaidAt >= 0
}

func parseRatePeriod(word string) (RatePeriod, bool) {
	var numbers []int64
	for field := range strings.SplitSeq(word, ":") {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return RatePeriod{}, false
		}
		numbers = append(numbers, n)
	}
	if len(numbers) < 4 || min(numbers[1], numbers[2], numbers[3]) < 0 {
		return RatePeriod{}, false
	}
	return RatePeriod{time.Duration(numbers[0]), numbers[1], numbers[2], numbers[3]}, true
}
