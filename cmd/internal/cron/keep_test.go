package cron

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

func TestKeep(t *testing.T) {
	for _, name := range []string{"SHOP_A", "SHOP_A.B", "SHOP", "MY_SHOP_B", "SIMBA_LEASE", "HOME", "USER"} {
		t.Setenv(name, "plain")
	}
	t.Setenv("SHOP_URL", "secret")
	for _, c := range []struct {
		names          string
		system         bool
		kept, withheld string
	}{
		{"", false, "", ""},
		{"SHOP_URL SIMBA_LEASE HOME SHOP_? UNSET", true, "HOME SHOP_? SHOP_URL SIMBA_LEASE UNSET", ""},
		{"SHOP_*", false, "SHOP_A SHOP_A.B", "SHOP_URL"},
		{"SHOP_U* SHOP_URL", false, "SHOP_URL", ""},
		{"*_B *.B [*", false, "MY_SHOP_B SHOP_A.B", ""},
		{"*", false, "HOME MY_SHOP_B SHOP SHOP_A SHOP_A.B USER", "SHOP_URL"},
		{"*", true, "MY_SHOP_B SHOP SHOP_A SHOP_A.B", "SHOP_URL"},
	} {
		file := &File{System: c.system}
		file.Keep(strings.Fields(c.names), func(value string) bool { return value == "secret" })
		kept := slices.DeleteFunc(file.KeepEnv, func(name string) bool { // the machine's own variables
			return os.Getenv(name) != "plain" && name != "SHOP_URL" && !slices.Contains(strings.Fields(c.names), name)
		})
		slices.Sort(kept)
		if strings.Join(kept, " ") != c.kept || strings.Join(file.withheld, " ") != c.withheld {
			t.Errorf("%+v: kept %q, and withheld %q", c, kept, file.withheld)
		}
	}
}

func TestKeepMatchesAsAShellDoes(t *testing.T) {
	names := strings.Fields("Q Z QQ QZ ZQ QZQ QQZ ZQZ QZQZ")
	for _, name := range names {
		t.Setenv(name, "plain")
	}
	for patterns := []string{""}; len(patterns[0]) <= 5; patterns = patterns[1:] {
		pattern := patterns[0]
		patterns = append(patterns, pattern+"Q", pattern+"Z", pattern+"*")
		var file File
		file.Keep([]string{pattern}, func(string) bool { return false })
		for _, name := range names {
			if want, _ := path.Match(pattern, name); slices.Contains(file.KeepEnv, name) != want {
				t.Errorf("%q matches %s: want %v", pattern, name, want)
			}
		}
	}
}

func TestKeepTakesHugePatterns(t *testing.T) {
	name := strings.Repeat("Q", 10_000)
	t.Setenv(name, "plain")
	for pattern, want := range map[string]bool{
		strings.Repeat("*", 4<<20): true, strings.Repeat("*Q", 1<<20): false, strings.Repeat("*Q", 5000) + "*Z": false,
	} {
		var file File
		file.Keep([]string{pattern}, func(string) bool { return false })
		if slices.Contains(file.KeepEnv, name) != want {
			t.Errorf("%.10s... matches: want %v", pattern, want)
		}
	}
}

func TestKeepWarnsOfOtherWildcards(t *testing.T) {
	for name, want := range map[string]bool{"APP_?": true, "APP_[AB]": true, "APP_?*": true, "APP_*": false, "UNSET": false} {
		file := newFile(t)
		file.Keep([]string{name}, func(string) bool { return false })
		if got := fmt.Sprint(file.Load([]byte("@daily true")).Warnings); strings.Contains(got, name) != want {
			t.Errorf("%s: got the warnings %s", name, got)
		}
	}
}
