package localzone

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestZoneOfTheMachine(t *testing.T) {
	for _, c := range []struct{ local, candidates, want string }{
		{"Europe/Berlin", ":Europe/Berlin UTC", "Europe/Berlin"},
		{"Europe/Berlin", "../usr/share/zoneinfo/posix/Europe/Berlin UTC", "Europe/Berlin"},
		{"UTC", "/usr/share/zoneinfo/Etc/UTC", "UTC"},
		{"Asia/Tokyo", ":/etc/localtime Asia/Tokyo", "Asia/Tokyo"},
		{"Europe/London", "/usr/share/zoneinfo/Etc/UTC Local UTC", ""}, // they agree in winter only
	} {
		local, err := time.LoadLocation(c.local)
		if err != nil {
			t.Fatal(err)
		}
		got, err := zoneNamed(local, time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), strings.Fields(c.candidates)...)
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%v: got %q, %v", c, got, err)
		}
	}
}
