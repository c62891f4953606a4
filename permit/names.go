package permit

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

const (
	// MaxSlots is the largest limit of a semaphore, and the largest number of clients that hold a read
	// lock together. It must never grow: a writer would overlook the further readers.
	MaxSlots = 500
	// MaxName is the largest length of the name of a semaphore or read-write lock.
	MaxName = backend.MaxName - len(readerInfix+queueWord)

	slotInfix   = ":slot."
	readerInfix = ":reader."
	queueWord   = "queue"
)

// Check returns a [*backend.NameError] for an invalid name, and an error for an invalid limit.
func (r Request) Check() error {
	switch err := backend.CheckName(r.Name); {
	case err != nil:
		return err
	case len(r.Name) > MaxName:
		return &backend.NameError{Name: r.Name, Why: fmt.Sprintf("the name of a semaphore or read-write lock has at most %d characters", MaxName)}
	case r.Kind == Slot && (r.Limit < 1 || r.Limit > MaxSlots):
		return fmt.Errorf("simba: invalid limit %d of the semaphore %q: want 1 to %d", r.Limit, r.Name, MaxSlots)
	}
	return nil
}

// prefix returns the beginning of the names of the slots and the queue.
func (r Request) prefix() string {
	if r.Kind == Slot {
		return r.Name + slotInfix
	}
	return r.Name + readerInfix
}

// Lease is the meaning of a name such as NAME:slot.0, NAME:slot.queue or NAME:reader.0.
type Lease struct {
	Name string // of the semaphore or read-write lock
	Kind Kind   // Slot for a semaphore, Read for a read-write lock
	Slot int    // -1 for the queue
}

// ParseName returns what a name means, and false if it is not that of a slot or a queue.
func ParseName(name string) (Lease, bool) {
	i := strings.LastIndexByte(name, ':')
	if i <= 0 {
		return Lease{}, false
	}
	l := Lease{Name: name[:i], Kind: Read, Slot: -1}
	word, ok := strings.CutPrefix(name[i:], readerInfix)
	if !ok {
		l.Kind = Slot
		word, ok = strings.CutPrefix(name[i:], slotInfix)
	}
	if !ok || word == queueWord {
		return l, ok
	}
	l.Slot, _ = strconv.Atoi(word)
	return l, l.Slot >= 0 && l.Slot < MaxSlots && strconv.Itoa(l.Slot) == word
}
