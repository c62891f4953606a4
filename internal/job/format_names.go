package job

import (
	"strconv"
	"strings"

	"github.com/simba-go/simba/backend"
)

// BucketInfix is part of each [BucketName].
const BucketInfix = ":simba.once."

// KeyInfix is part of each [KeyName].
const KeyInfix = ":simba.key."

// RecordsQuery selects the records of the jobs whose names have a prefix. Of the keys and buckets
// that are still listed, the store needs to send only one for each name.
func RecordsQuery(prefix, cursor string, limit int) backend.NoteQuery {
	return backend.NoteQuery{
		Prefix: prefix, Permanent: true, Cursor: cursor, Limit: limit, Fold: KeyInfix, AlsoFold: BucketInfix,
	}
}

// PrefixOf returns a text with which all names that are derived from name begin.
func PrefixOf(name string) string {
	const kept = 60 // characters of a long name
	return name[:min(len(name), kept)]
}

// Stem returns the name from which a lease is derived, and whether it is derived at all. For a long
// name, it returns only the start.
func Stem(lease string) (name string, ok bool) {
	name, _, ok = strings.CutLast(lease, ":simba.")
	if !ok || name == "" {
		return "", false
	}
	return name, true
}

// HasRole reports whether a lease is derived with a suffix or an infix, such as RunsName("") or
// [KeyInfix]. The lease of a long name has a hash after its role.
func HasRole(lease, role string) bool {
	stem, isDerived := Stem(lease)
	rest, ok := strings.CutPrefix(lease[len(stem):], strings.TrimSuffix(role, "."))
	return isDerived && ok && (rest == "" || rest[0] == '.')
}

// IsBucketName reports whether lease is the [BucketName] of name and some key.
func IsBucketName(lease, name string) bool {
	number, ok := strings.CutPrefix(lease, name+BucketInfix)
	_, err := strconv.Atoi(number)
	return ok && err == nil
}
