package cron

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"

	"github.com/simba-go/simba/cmd/internal/child"
)

// An account is the user who runs a job.
type account struct {
	name, home string
	user       *child.User // nil if it is the user of this process
}

// findAccount looks a user up. The empty name means the user of this process.
func findAccount(name string) (*account, error) {
	if name == "" {
		return ownAccount(), nil
	}
	u, err := user.Lookup(name)
	if _, unknown := errors.AsType[user.UnknownUserError](err); unknown {
		return nil, fmt.Errorf("this machine has no user %.32q; with --system, a user follows the times", name)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot look up the user %.32q: %w", name, err)
	}
	a := &account{name: name, home: u.HomeDir}
	if u.Uid == strconv.Itoa(os.Geteuid()) {
		return a, nil
	}
	if a.user, err = idsOf(u); err != nil {
		return nil, fmt.Errorf("cannot look up the ids of the user %.32q: %w", name, err)
	}
	return a, nil
}

// ownAccount also works for an id without an entry in /etc/passwd, as containers often have.
func ownAccount() *account {
	if u, err := user.Current(); err == nil {
		return &account{name: u.Username, home: u.HomeDir}
	}
	return &account{name: strconv.Itoa(os.Geteuid()), home: cmp.Or(os.Getenv("HOME"), "/")}
}

func idsOf(u *user.User) (*child.User, error) {
	groups, err := u.GroupIds()
	if err != nil {
		return nil, err
	}
	var ids []uint32
	for _, text := range append([]string{u.Uid, u.Gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, err
		}
		ids = append(ids, uint32(id))
	}
	return &child.User{UID: ids[0], GID: ids[1], Groups: ids[2:]}, nil
}
