package cron

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/simba-go/simba/cmd/internal/child"
)

// checkHomes warns once of each HOME in which no job can start.
func (t *Table) checkHomes() {
	checked := map[[2]string]bool{}
	for _, j := range t.Jobs {
		a := t.accounts[j.User]
		if a == nil || a.user != nil && os.Geteuid() != 0 { // only root can try it for a different user
			continue
		}
		home := t.launchAs(a, j).dir
		if key := [2]string{j.User, home}; !checked[key] {
			checked[key] = true
			if _, err := a.folderFor(home); err != nil {
				t.runsRefused = true
				t.Warn(j.Line, "%v. As it is, simba cron will refuse each run with this HOME", err)
			}
		}
	}
}

// folderFor returns the folder in which a job with this HOME starts.
func (a *account) folderFor(home string) (string, error) {
	switch {
	case a.canEnter(home):
		return home, nil
	case home == a.home:
		return "/", nil // system accounts often have no home
	}
	// In a different folder, a command with relative paths could do harm.
	return "", fmt.Errorf("HOME=%q is not the absolute path of a folder that the user %s can enter", home, a.name)
}

// canEnter reports whether dir is the absolute path of a folder in which the user can run a job.
func (a *account) canEnter(dir string) bool {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() || !filepath.IsAbs(dir) {
		return false
	}
	if a.user == nil {
		_, err := os.Stat(dir + "/.")
		return err == nil
	}
	if modesAdmit(int(a.user.UID), dir) {
		return true
	}
	// A group or an access control list may still admit the user, so let the system decide.
	probe := &exec.Cmd{Path: "/bin/sh", Args: []string{"sh", "-c", ":"}, Dir: dir, Env: []string{}}
	if child.RunAs(probe, a.user) != nil {
		return false
	}
	child.Detach(probe)
	return !errors.Is(probe.Run(), fs.ErrPermission)
}

// modesAdmit reports whether the modes of dir and its parents admit a user, whatever its groups.
func modesAdmit(uid int, dir string) bool {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return false
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err != nil {
			return false
		}
		needed := fs.FileMode(0o011)
		if ownerOf(info) == uid {
			needed = 0o100
		}
		if info.Mode()&needed != needed {
			return false
		}
	}
	return true
}
