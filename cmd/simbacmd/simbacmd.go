// Package simbacmd builds the command simba with your own stores; see docs/internals/custom-store.md.
package simbacmd

import "github.com/simba-go/simba/cmd/internal/command"

// Main runs the command with the arguments of this process, and exits. It supports the stores of the
// command simba, and all that the program has added with registry.Register.
//
// The command starts its own program again as a helper process. So main must do nothing before this
// call, except to register stores.
func Main() { command.Main(nil) }
