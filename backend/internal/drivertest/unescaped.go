package drivertest

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// CheckUnescapedPasswords puts random passwords in the place of PASSWORD in each URL, and checks
// that no error shows a part of one. parse must not connect, because such a URL can name any host.
func CheckUnescapedPasswords(t *testing.T, parse func(url string) error, urls ...string) {
	t.Helper()
	const word, number = "qzx", "7391" // in no other text
	parts := strings.Split(`//??@@%%==&#:,;+ []()'"\*`, "")
	for range 6 {
		parts = append(parts, word, word, number)
	}
	random := rand.New(rand.NewPCG(1, 1))
	for _, form := range urls {
		for range 3000 {
			var password strings.Builder
			for range 2 + random.IntN(7) {
				password.WriteString(parts[random.IntN(len(parts))])
			}
			url := strings.Replace(form, "PASSWORD", password.String(), 1)
			err := parse(url)
			if err != nil && (strings.Contains(err.Error(), word[:2]) || strings.Contains(err.Error(), number)) {
				t.Errorf("the error for %s shows a part of the password: %v", url, err)
				break
			}
		}
	}
}
