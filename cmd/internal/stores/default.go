package stores

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// Variable is the environment variable with the URL of the store. It suits URLs with a password, since all users of a
// machine can see the arguments of a process.
const Variable = "SIMBA_STORE"

// DefaultPath returns the SQLite file that the processes of a user share by default. It creates the folder of the file.
func DefaultPath() (string, error) {
	folder, err := stateFolder()
	if err == nil {
		folder = filepath.Join(folder, "simba")
		err = os.MkdirAll(folder, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("cannot create the folder of the default database: %w; set --store or %s", err, Variable)
	}
	return filepath.Join(folder, "leases.db"), nil
}

// stateFolder returns the folder in which programs keep state that must survive a restart, by the rules of the system.
func stateFolder() (string, error) {
	switch runtime.GOOS {
	case "darwin":
		return os.UserConfigDir() // ~/Library/Application Support
	case "windows":
		return os.UserCacheDir() // %LocalAppData%, which does not roam to other machines
	}
	if folder := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(folder) {
		return folder, nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".local", "state"), err
}
