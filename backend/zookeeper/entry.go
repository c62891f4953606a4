package zookeeper

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

// entry is a node below the node of a name. It belongs to a session that owns the name or waits for it.
type entry struct {
	node    string // SESSION.NUMBER, the last element of the path
	session string
	number  uint32 // the servers count the entries of a name since its node was created
	token   uint64 // if the session owns the name
}

// firstEntry returns the node of the entry with the number 0. A session creates it together with the node of the name.
func firstEntry(session string) string { return fmt.Sprintf("%s.%010d", session, 0) }

// parseEntry returns the entry with this node. The number is 0 for a node that an operator has created without one.
func parseEntry(node string) entry {
	session, digits, _ := strings.Cut(node, ".")
	// At the end of the counter (see lastNumber), entries that are created together can get negative numbers.
	number, _ := strconv.ParseInt(digits, 10, 32)
	return entry{node: node, session: session, number: uint32(number)}
}

func compareEntries(a, b entry) int {
	return cmp.Or(cmp.Compare(a.number, b.number), strings.Compare(a.node, b.node))
}

// tokenOf returns the token of an entry. created is the id of the transaction that created the node of the name. A transaction creates at
// most one entry of a name, so the sum is at most the id of the transaction that created the entry, and less than that of any later one.
func tokenOf(base uint64, created int64, number uint32) (uint64, error) {
	t := base + uint64(created) + uint64(number)
	if t > backend.MaxToken {
		return 0, fmt.Errorf("the next token would be %d, above the maximum %d: the namespace was created in the far future, or the ensemble had a million elections", t, uint64(backend.MaxToken))
	}
	return t, nil
}
