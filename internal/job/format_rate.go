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
	// PaidAt is when the key has regained all its calls. A note of v0.18 has nothing else.
	PaidAt  int64
	Periods []RatePeriod
}

// RatePeriod has the calls of a key for the limit with one period.
type RatePeriod struct {
	Period time.Duration
	Used   int64
	Since  int64 // the key has been regaining them from then on
	Until  int64 // they are forgotten then
}

const periodFormat = "%d:%d:%d:%d"

// Text returns the text of the note.
func (n RateNote) Text() string {
	text := ratePrefix + strconv.FormatInt(n.PaidAt, 10)
	for _, p := range n.Periods {
		text += fmt.Sprintf(" "+periodFormat, p.Period, p.Used, p.Since, p.Until)
	}
	return text
}

// ParseRate returns the note with a text. It ignores unknown words, so that the format can grow.
func ParseRate(text string) (n RateNote, ok bool) {
	fields, ok := strings.CutPrefix(text, ratePrefix)
	words := strings.Split(fields, " ")
	for _, word := range words[1:] {
		var p RatePeriod
		_, err := fmt.Sscanf(word, periodFormat, &p.Period, &p.Used, &p.Since, &p.Until)
		if err == nil && min(p.Used, p.Since, p.Until) >= 0 {
			n.Periods = append(n.Periods, p)
		}
	}
	var err error
	n.PaidAt, err = strconv.ParseInt(words[0], 10, 64)
	return n, ok && err == nil && n.PaidAt >= 0
}
