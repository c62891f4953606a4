package command

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/exit"
)

func TestOnceAsksForTheZoneOfLongPeriods(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		machine, flags string
		asks           bool
	}{
		{"Europe/London", "--per 1d", true}, // even in winter
		{"Asia/Tokyo", "--per 2h", true},
		{"Asia/Tokyo", "--per 1d --tz=", true},
		{"Asia/Tokyo", "--per 1d --tz UTC", false},
		{"Asia/Tokyo", "--per 1h", false},
		{"Asia/Tokyo", "--key k", false},
		{"UTC", "--per 1d", false},
		{"Atlantic/Reykjavik", "--per 1d", false},
	} {
		w := newTestEnv(t)
		w.env = append(w.env, "TZ="+c.machine)
		code, _, stderr := w.run(strings.Fields("once x " + c.flags + " -- true")...)
		if asks := code == exit.Usage && strings.Contains(stderr, "--tz is missing"); asks != c.asks || !asks && code != 0 {
			t.Errorf("%+v: got %d and %q", c, code, stderr)
		}
	}
}

func TestZoneUTCKeepsTheKeys(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.env = append(w.env, "TZ=UTC")
	w.expect(t, 0, "ran", strings.Fields("once x --per 100000d -- echo ran")...)
	w.env = append(w.env, "TZ=Asia/Tokyo")
	w.expect(t, 3, "", strings.Fields("once x --per 100000d --tz UTC --skipped-code 3 -- echo again")...)
}
