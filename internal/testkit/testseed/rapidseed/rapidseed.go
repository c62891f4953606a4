// Package rapidseed makes the seed of package testseed the default of -rapid.seed. Each package whose
// tests use rapid imports it for this effect.
package rapidseed

import (
	"flag"
	"strconv"

	_ "pgregory.net/rapid" // defines the flag

	"github.com/simba-go/simba/internal/testkit/testseed"
)

func init() {
	seed := flag.Lookup("rapid.seed").Value
	if seed.String() != "0" {
		return // RAPID_SEED has set it
	}
	if err := seed.Set(strconv.FormatUint(testseed.Seed(), 10)); err != nil {
		panic(err)
	}
}
