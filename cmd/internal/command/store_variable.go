package command

import (
	"fmt"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/cmd/internal/exit"
	"github.com/simba-go/simba/cmd/internal/stores"
	"github.com/simba-go/simba/internal/startup/setting"
)

// checkStoreVariable refuses a store from the environment that would be a new file in the working
// folder. The variable also reaches commands in other folders. Each would get its own store, and
// repeat the work that the others have done.
func checkStoreVariable(l stores.Location) error {
	path, isMissing := setting.MissingRelativeFile(l.URL)
	if !isMissing {
		return nil
	}
	text := fmt.Sprintf("%s has a relative path, and %s does not exist; each folder would get its own store. "+
		"Give the full path of the existing file, or for a new store, set %[1]s=%[3]s", storeVar, path, quoted("sqlite:"+path))
	return exit.With(exit.Usage, l.OpeningError(backend.NewError(backend.ErrURL, text)))
}
