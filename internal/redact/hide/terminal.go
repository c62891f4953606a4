package hide

import (
	"strconv"
	"strings"
	"unicode"
)

// isVisible reports whether a terminal can show r without changing other text. That includes the
// spaces of all scripts, and the joiners and direction marks that some of them need within words.
func isVisible(r rune) bool {
	return unicode.IsGraphic(r) || strings.ContainsRune("\u200b\u200c\u200d\u200e\u200f\u061c", r)
}

// Controls replaces the characters that would control a terminal, such as escape codes, line breaks
// and overrides of the direction. White space becomes a space, and the others become U+FFFD.
func Controls(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case isVisible(r):
			return r
		case unicode.IsSpace(r):
			return ' '
		}
		return unicode.ReplacementChar
	}, text)
}

// Quote is like [strconv.Quote], but escapes only what [Controls] replaces.
func Quote(text string) string {
	var b strings.Builder
	for _, r := range text {
		if isVisible(r) && r != '"' && r != '\\' {
			b.WriteRune(r)
		} else {
			quoted := strconv.Quote(string(r))
			b.WriteString(quoted[1 : len(quoted)-1])
		}
	}
	return `"` + b.String() + `"`
}
