package simba

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Package time reads TZ and ZONEINFO only once, so each case needs a process.
func TestLocalZoneWarnsOnceIfItFallsBackToUTC(t *testing.T) {
	if os.Getenv("PRINT_LOCAL_ZONE") != "" {
		fmt.Println(LocalZone())
		fmt.Println(LocalZone())
		return
	}
	// A zone that is one minute ahead of UTC: the header, two counts, the offset and its name.
	unknown := "TZif" + strings.Repeat("\x00", 32) + "\x00\x00\x00\x01\x00\x00\x00\x04" + "\x00\x00\x00\x3c\x00\x00" + "ODD\x00"
	zones := filepath.Join(t.TempDir(), "zoneinfo")
	mounted := filepath.Join(zones, "Etc", "UTC")
	if err := os.MkdirAll(filepath.Dir(mounted), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(mounted, []byte(unknown), 0o644); err != nil {
		t.Fatal(err)
	}
	for tz, warning := range map[string]string{"JST-9": `TZ="JST-9"`, mounted: "UTC and not the local time"} {
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), "PRINT_LOCAL_ZONE=1", "ZONEINFO="+zones, "TZ="+tz)
		out, err := cmd.CombinedOutput()
		if err != nil || strings.Count(string(out), warning) != 1 || strings.Count(string(out), " <nil>") != 2 {
			t.Errorf("TZ=%s: got %v and %s, want no error and one warning", tz, err, out)
		}
	}
}
