package simbacmd_test

import (
	"context"

	"github.com/simba-go/simba/backend/memory"
	"github.com/simba-go/simba/backend/registry"
	"github.com/simba-go/simba/cmd/simbacmd"
)

// This is the function main of a command that also accepts --store mystore:.
func ExampleMain() {
	registry.Register(registry.Scheme{
		Names: []string{"mystore"},
		Usage: "mystore:",
		Open:  func(context.Context, string) (registry.Store, error) { return memory.New(), nil },
	})
	simbacmd.Main()
}
