package demo

import (
	"strings"
	"testing"
)

func TestLeaderCheck(t *testing.T) {
	for _, c := range []struct{ records, want string }{
		{"begin 1 a, work 1 a, work 1 a, begin 2 b, work 2 b, end 2 b, begin 5 a, work 5 a", ""},
		{"begin 1 a, end 1 a, begin 2 b", ""},
		{"begin 1 a, begin 2 b, end 1 a", "two leaders at once: a wrote with token 1"},
		{"begin 1 a, begin 2 b, work 1 a", "two leaders at once: a wrote with token 1 after b had begun with token 2"},
		{"begin 1 a, end 1 a, begin 2 b, end 1 a", "two leaders at once: a wrote with token 1"},
		{"begin 1 a, end 1 a, work 1 a", "a wrote with token 1 after it had ended its work"},
		{"begin 2 a, end 2 a, begin 2 b", "tokens must grow, but b leads with token 2 after a with token 2"},
		{"begin 2 a, end 2 a, begin 1 b", "tokens must grow, but b leads with token 1 after a with token 2"},
		{"begin 0 a", "tokens must grow"},
		{"work 1 a", "two leaders at once: a wrote with token 1"},
		{"begin one a", `invalid record "begin one a"`},
	} {
		var check leaderCheck
		var err error
		for record := range strings.SplitSeq(c.records, ", ") {
			if err = check.add(record); err != nil {
				break
			}
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.records, err, c.want)
		}
	}
}
