package command

import (
	"fmt"
	"os"

	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/internal/setting"
	"github.com/spf13/pflag"
)

// The former names of --store and SIMBA_STORE. If simba ignored them, each machine would lead in its
// own default file.
const (
	formerStoreFlag = "backend"
	formerStoreVar  = "SIMBA_BACKEND"
)

func registerFormerFlags(flags *pflag.FlagSet) {
	flags.String(formerStoreFlag, "", "")
	flags.Lookup(formerStoreFlag).Hidden = true
}

// formerStoreURL returns the URL and true if a former name chooses the store, and logs a warning.
// Either flag overrides both variables.
func (g *globalFlags) formerStoreURL() (url string, ok bool, err error) {
	former, name := formerStoreVar, storeVar
	url, current := os.Getenv(former), os.Getenv(name)
	both := current != ""
	switch {
	case g.flags.Changed(formerStoreFlag):
		former, name = "--"+formerStoreFlag, "--store"
		url, current, both = g.flags.Lookup(formerStoreFlag).Value.String(), g.store, g.flags.Changed("store")
	case g.flags.Changed("store"), url == "":
		return "", false, nil
	}
	if both && setting.Trim(url) != setting.Trim(current) {
		return "", true, exit.Usagef("%s and %s name different stores; remove %[1]s, which is the former name of %[2]s", former, name)
	}
	g.logger().Warn(fmt.Sprintf("simba: %s is deprecated; use %s", former, name))
	return url, true, nil
}
