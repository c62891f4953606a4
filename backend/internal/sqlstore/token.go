package sqlstore

import (
	"fmt"

	"github.com/simba-go/simba/backend"
)

// CheckFloor returns an error for an argument of RaiseTokens that would leave no token.
func CheckFloor(floor uint64) error {
	if floor >= backend.MaxToken {
		return fmt.Errorf("cannot raise tokens above %d: want less than %d", floor, uint64(backend.MaxToken))
	}
	return nil
}
