package child

import (
	"errors"
	"os/exec"
)

// RunAs returns an error unless the user is nil.
func RunAs(_ *exec.Cmd, u *User) error {
	if u != nil {
		return errors.New("simba: cannot run a command as a different user on Windows")
	}
	return nil
}

// Detach does nothing on Windows.
func Detach(*exec.Cmd) {}
