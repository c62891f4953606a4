package job

import (
	"strconv"
	"strings"
)

// BucketInfix is part of each [BucketName].
const BucketInfix = ":simba.once."

// Stem returns the name from which a lease is derived, and whether it is derived at all. For a long
// name, it returns only the start.
func Stem(lease string) (name string, ok bool) {
	i := strings.LastIndex(lease, ":simba.")
	if i <= 0 {
		return "", false
	}
	return lease[:i], true
}

// IsBucketName reports whether lease is the [BucketName] of name and some key.
func IsBucketName(lease, name string) bool {
	number, ok := strings.CutPrefix(lease, name+BucketInfix)
	_, err := strconv.Atoi(number)
	return ok && err == nil
}
