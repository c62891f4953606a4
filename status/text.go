package status

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/redact/hide"
)

// errorText returns the first line of an error without secrets, or "" for nil. The method of a user's error may panic.
func errorText(err error) string {
	const most = 300
	text, _, _ := strings.Cut(strings.TrimPrefix(hide.ErrorText(err), "simba: "), "\n")
	if runes := []rune(text); len(runes) > most {
		text = string(runes[:most]) + " …"
	}
	return printable(text)
}

// printable replaces characters that could change how the text around them is shown.
func printable(s string) string { return hide.Controls(s) }

// printableLines is like printable, but keeps the lines.
func printableLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i, line := range lines {
		lines[i] = printable(line)
	}
	return strings.Join(lines, "\n")
}

// seconds returns a short duration like "9.8 s", for numbers that people watch.
func seconds(d time.Duration) string {
	if d >= time.Minute {
		return duration(d)
	}
	return strconv.FormatFloat(max(0, d).Seconds(), 'f', 1, 64) + " s"
}

// duration returns a duration with its two largest units, like "3 h 12 min".
func duration(d time.Duration) string {
	if d < time.Second {
		return fmt.Sprintf("%d ms", max(0, d).Milliseconds())
	}
	units := []struct {
		size time.Duration
		name string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "min"}, {time.Second, "s"}}
	for i, u := range units {
		if d < u.size {
			continue
		}
		text := fmt.Sprintf("%d %s", d/u.size, u.name)
		if i+1 < len(units) {
			if rest := d % u.size / units[i+1].size; rest > 0 {
				text += fmt.Sprintf(" %d %s", rest, units[i+1].name)
			}
		}
		return text
	}
	return ""
}

// ranges returns numbers in order as text, like "0–3, 7".
func ranges(numbers []int) string {
	var parts []string
	for i := 0; i < len(numbers); {
		j := i
		for j+1 < len(numbers) && numbers[j+1] == numbers[j]+1 {
			j++
		}
		switch {
		case j == i:
			parts = append(parts, strconv.Itoa(numbers[i]))
		case j == i+1:
			parts = append(parts, strconv.Itoa(numbers[i]), strconv.Itoa(numbers[j]))
		default:
			parts = append(parts, fmt.Sprintf("%d–%d", numbers[i], numbers[j]))
		}
		i = j + 1
	}
	return strings.Join(parts, ", ")
}

// reasonText says in words why a term has ended.
func reasonText(r simba.Reason) string {
	switch r {
	case simba.ReasonStopped:
		return "it was stopped"
	case simba.ReasonSteppedDown:
		return "it stepped down"
	case simba.ReasonDeadlinePassed:
		return "no renewal succeeded in time"
	case simba.ReasonSessionExpired:
		return "the session expired at the store"
	case simba.ReasonTakenOver:
		return "the lease was removed at the store"
	}
	return r.String()
}
