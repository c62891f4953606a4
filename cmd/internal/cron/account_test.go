package cron

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/simba-go/simba/cmd/internal/child"
)

func TestEachRunLooksUpItsUser(t *testing.T) {
	file := newFile(t)
	file.System = true
	current, err := findAccount("daemon")
	if err != nil {
		t.Skip(err)
	}
	table := file.Check([]byte("HOME=/\n@daily daemon a"))
	table.accounts["daemon"].user = &child.User{Groups: []uint32{4711}}
	if l, err := table.launchOf(table.Jobs[0]); err != nil || !reflect.DeepEqual(l.user, current.user) {
		t.Errorf("got %+v, %v; want the ids %v", l, err, current.user)
	}
	table.Jobs[0].User, table.accounts["removed-user"] = "removed-user", current
	if _, err := table.launchOf(table.Jobs[0]); err == nil {
		t.Error("the job of a removed user starts")
	}
}

func TestAHomeThatTheUserCannotEnter(t *testing.T) {
	file, a := newFile(t), &account{name: "ann", home: t.TempDir()}
	if os.Geteuid() == 0 {
		a.user = &child.User{UID: 4711, GID: 4711}
	}
	if err := os.Chmod(a.home, 0o600); err != nil {
		t.Fatal(err)
	}
	table := file.Check([]byte("@daily a\nHOME=" + a.home + "/\n@daily b"))
	table.accounts[""] = a
	if l, err := table.launchOf(table.Jobs[0]); err != nil || l.dir != "/" {
		t.Errorf("got %+v, %v; want a run in /", l, err)
	}
	if _, err := table.launchOf(table.Jobs[1]); err == nil || !strings.Contains(err.Error(), a.home) {
		t.Errorf("got %v, want an error that names the folder", err)
	}
}
