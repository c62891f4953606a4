//go:build before_063c87be

package week_test

import (
	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

func (l exchangingLink) Behavior() actor.Behavior { return backend.ServeExtended(l) }
