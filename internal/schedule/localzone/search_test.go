package localzone

import (
	"slices"
	"testing"
	"time"
)

func TestClosestZone(t *testing.T) {
	names := listedZones()
	if !slices.Contains(names, "Europe/Berlin") {
		t.Skip("this machine has no table of zones")
	}
	for host, want := range map[string]string{
		"PRC": "Asia/Shanghai", "Asia/Taipei": "Asia/Taipei", "Asia/Calcutta": "Asia/Kolkata",
		"Europe/Berlin": "Europe/Berlin", "Europe/London": "Europe/London",
		"US/Eastern": "America/New_York", "Etc/GMT-8": "Etc/GMT-8",
	} {
		local, err := time.LoadLocation(host)
		if err != nil {
			t.Fatal(err)
		}
		for _, month := range []time.Month{time.January, time.July} {
			if got := closestZone(local, time.Date(2027, month, 1, 0, 0, 0, 0, time.UTC), names); got != want {
				t.Errorf("%s in %v: got %q, want %s", host, month, got, want)
			}
		}
	}
}

func TestTZOfUTCOverridesAMountedZone(t *testing.T) {
	defer func(local *time.Location) { time.Local = local }(time.Local)
	time.Local = time.FixedZone("Etc/UTC", 60)
	t.Setenv("TZ", "Etc/UTC")
	if name, warning, err := Name(); name != "UTC" || warning == "" || err != nil {
		t.Errorf("got %q, %q, %v; want UTC with a warning", name, warning, err)
	}
}

func TestIgnoredTZ(t *testing.T) {
	for tz, want := range map[string]bool{
		"JST-9": true, `"Europe/Berlin"`: true, "UTC+10": true, "Etc/GMT-8": true, "/missing": true,
		"": false, "utc": false, "UTC0": false, "Etc/UTC": false, "GMT+00:00": false, ":/etc/localtime": false,
	} {
		if got := isIgnored(tz, time.FixedZone("UTC", 0)); got != want {
			t.Errorf("TZ=%s: got %v", tz, got)
		}
	}
	if isIgnored("Europe/Berlin", time.UTC) {
		t.Error("a program that sets time.Local to UTC gets a warning")
	}
}
