// Package names keeps programs away from the names that only Simba uses.
package names

import (
	"strings"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/internal/slots"
)

// infix is a part of the name of each record that belongs to a job or a set.
const infix = ":simba."

// Check returns a [*backend.NameError] unless name is valid, and a program may use it.
func Check(name string) error {
	if err := backend.CheckName(name); err != nil {
		return err
	}
	if why := whyReserved(name); why != "" {
		return &backend.NameError{Name: name, Why: why + "; choose a different name, or use simba.NameFor"}
	}
	return nil
}

func whyReserved(name string) string {
	if strings.Contains(name, infix) {
		return `Simba reserves the names that contain "` + infix + `"`
	}
	if name == job.RequestsName || name == job.CopyName {
		return "Simba reserves it"
	}
	if _, ok := slots.ParseName(name); ok {
		return "Simba reserves it for a semaphore or a read-write lock"
	}
	return ""
}

// For returns a name that passes [Check] for any text. It implements simba.NameFor, which states
// the format.
func For(text string) string {
	name := backend.NameFor(text)
	if name == text && whyReserved(name) != "" {
		name = backend.HashedName(text)
	}
	return strings.ReplaceAll(name, infix, "_"+infix[1:])
}
