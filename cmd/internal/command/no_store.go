package command

import (
	"os"
	"path/filepath"
	"runtime"

	"github.com/simba-go/simba/cmd/internal/exit"
)

// noStoreError says how to choose a store. It ends with a line for the shell that chooses the file
// in which v0.16 keeps its records if it has no store.
func noStoreError() error {
	const text = "no store is set; give all processes the same --store URL or " + storeVar + ". " +
		"A job of simba cron needs " + storeVar + "=URL above its line"
	state, err := stateFolder()
	if err != nil {
		return exit.Usagef("%s. For one machine, use sqlite:PATH", text)
	}
	return exit.Usagef("%s. For one user on one machine, or to keep the records of a simba that ran without a store, run: %s",
		text, lineForFileIn(filepath.Join(state, "simba")))
}

// lineForFileIn returns the line that chooses a SQLite file in a folder. On Windows, it is for
// PowerShell.
func lineForFileIn(folder string) string {
	url := "sqlite:" + filepath.Join(folder, "leases.db")
	create, choose := "mkdir -p "+quoted(folder), "export "+storeVar+"="+quoted(url)
	if runtime.GOOS == "windows" {
		create, choose = `mkdir "`+folder+`"`, "$env:"+storeVar+`="`+url+`"`
	}
	if _, err := os.Stat(folder); err != nil {
		return create + "; " + choose
	}
	return choose
}

// stateFolder returns the folder in which programs keep state that must survive a restart.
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
