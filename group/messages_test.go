package group_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/group"
)

func TestLongestName(t *testing.T) {
	longest := strings.Repeat("g", backend.MaxName-len(":member:999"))
	if err := group.CheckName(longest); err != nil {
		t.Errorf("%d characters: %v", len(longest), err)
	}
	want := fmt.Sprintf("at most %d characters", len(longest))
	if err := group.CheckName(longest + "g"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%d characters: %v, want %q", len(longest)+1, err, want)
	}
}

func TestInvalidNames(t *testing.T) {
	for _, name := range []string{"", "a b", "g:member", "g:full"} {
		if group.CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}
