package group_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/group"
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

func TestParseName(t *testing.T) {
	for _, name := range []string{"g", ":", "g:7", "g:join", "g:member:a", "g:full:1", "g:0.v2"} {
		for suffix, want := range map[string]group.Lease{
			":17": {name, group.RolePartition, 17}, ":member:3": {name, group.RoleSeat, 3}, ":join": {name, group.RoleJoin, 0},
			":full:3": {name, group.RoleFlag, 3}, ":3.v2": {name, group.RoleFlag, 3}, ":3.max13": {name, group.RoleFlag, 3},
		} {
			if got, ok := group.ParseName(name + suffix); !ok || got != want {
				t.Errorf("ParseName(%q) = %+v, %v; want %+v", name+suffix, got, ok, want)
			}
		}
	}
	for _, name := range []string{"g", ":1", "g:", "g:01", "g:-1", "g:10000", "g:1.5", "g:member", "g:3:simba.runs"} {
		if got, ok := group.ParseName(name); ok {
			t.Errorf("ParseName(%q) = %+v", name, got)
		}
	}
}

// FuzzParseName: no two groups share the name of a lease, whatever they are called.
func FuzzParseName(f *testing.F) {
	for _, name := range []string{"g", ":", "g:member:1", "g:0.max3", "g:join", "g:+1"} {
		f.Add(name, uint16(7))
	}
	f.Fuzz(func(t *testing.T, name string, number uint16) {
		if l, ok := group.ParseName(name); ok && l.Role == group.RolePartition && group.PartitionName(l.Group, l.Number) != name {
			t.Errorf("ParseName(%q) = %+v", name, l)
		}
		if group.CheckName(name) != nil {
			return
		}
		n := int(number) % group.MaxPartitions
		for _, format := range []string{"%s:%d", "%s:member:%d", "%s:full:%d", "%s:%d.v2"} {
			if l, ok := group.ParseName(fmt.Sprintf(format, name, n)); !ok || l.Group != name || l.Number != n {
				t.Errorf("%q is read as %+v, %v", fmt.Sprintf(format, name, n), l, ok)
			}
		}
	})
}
