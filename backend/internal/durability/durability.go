// Package durability has what the stores share for servers that lose notes when their process is
// killed: the error, and the parameter of the URL that accepts the loss.
package durability

import (
	"fmt"

	"github.com/simba-go/simba/backend"
)

// Parameter is the name of the parameter.
const Parameter = "durability"

// Parse reports whether the value of the parameter accepts the loss.
func Parse(value string) (optional bool, err error) {
	if value != "optional" && value != "required" {
		return false, fmt.Errorf("invalid %s %.40q: want required or optional", Parameter, value)
	}
	return value == "optional", nil
}

// Refusal returns the error for [backend.Grant.NotDurable]. cause names the server's setting, and
// remedy says how to change it.
func Refusal(cause, remedy string) error {
	return backend.NewError(backend.ErrNotDurable, fmt.Sprintf(
		"%s, so a crash of the server would make completed keys run again and checkpoints go back; "+
			"%s, or accept that with %s=optional in the URL", cause, remedy, Parameter))
}
