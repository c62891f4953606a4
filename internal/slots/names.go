package slots

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

const (
	// MaxSlots is the largest limit of a semaphore, and the largest number of clients that hold a read
	// lock together. It must never grow: a writer would overlook the further readers.
	MaxSlots = 500
	// MaxName is the largest length of a name that the names of its slots contain unchanged; see [Stem].
	MaxName = backend.MaxName - len(readerInfix+queueWord)

	slotInfix   = ":slot."
	readerInfix = ":reader."
	queueWord   = "queue"
	aloneWord   = "alone"
	localWord   = "local"
)

// Stem returns what stands for name in the names of its slots: name itself, or if that is longer
// than [MaxName], its beginning and a hash. Stored names depend on the result.
func Stem(name string) string {
	if len(name) <= MaxName {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	suffix := "--" + hex.EncodeToString(sum[:16])
	return name[:MaxName-len(suffix)] + suffix
}

// Leases has the names of the leases of one semaphore or read-write lock.
type Leases struct{ prefix string }

// LeasesOf returns them for the name that callers of this kind use.
func LeasesOf(name string, kind Kind) Leases {
	if kind == Permit {
		return Leases{Stem(name) + slotInfix}
	}
	return Leases{Stem(name) + readerInfix}
}

// Slot returns the name of the slot with the number n.
func (l Leases) Slot(n int) string { return l.prefix + strconv.Itoa(n) }

// Queue returns the name of the lease for which waiting clients contend.
func (l Leases) Queue() string { return l.prefix + queueWord }

// Sign returns the name of the lease with which the holder of the queue shows that it is a writer.
func (l Leases) Sign() string { return l.prefix + aloneWord }

// Local returns the name of the terms of local permits. No lease has it.
func (l Leases) Local() string { return l.prefix + localWord }

// Lease is the meaning of a name such as NAME:slot.0, NAME:slot.queue or NAME:reader.0.
type Lease struct {
	Name string // the [Stem] of the semaphore or read-write lock
	Kind Kind   // Permit for a semaphore, Read for a read-write lock
	Slot int    // -1 for the queue and the sign
}

// ParseName returns what a name means, and false if it is not that of a slot or a waiter.
func ParseName(name string) (Lease, bool) {
	i := strings.LastIndexByte(name, ':')
	if i <= 0 {
		return Lease{}, false
	}
	l := Lease{Name: name[:i], Kind: Read, Slot: -1}
	word, ok := strings.CutPrefix(name[i:], readerInfix)
	if !ok {
		l.Kind = Permit
		word, ok = strings.CutPrefix(name[i:], slotInfix)
	}
	if !ok || word == queueWord || word == aloneWord {
		return l, ok
	}
	l.Slot, _ = strconv.Atoi(word)
	return l, l.Slot >= 0 && l.Slot < MaxSlots && strconv.Itoa(l.Slot) == word
}
