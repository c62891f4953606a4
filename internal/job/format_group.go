package job

import (
	"strconv"
	"strings"
)

const sizePrefix = "partitions "

// JoinName returns the lease that a process holds while it joins a group. Its note is a [SizeText].
func JoinName(group string) string { return group + ":join" }

// MemberName returns a lease that a member of a group holds.
func MemberName(group string, seat int) string { return group + ":member:" + strconv.Itoa(seat) }

// Members is what a member has last said in the [Summary] of its group. If no member is left, it
// tells a shutdown from a crash.
type Members string

// The values of [Members].
const (
	MembersWork Members = "work" // a member has won a partition
	MembersLeft Members = "left" // a member has begun to leave
)

// SizeText returns the note with a group's number of partitions, a stored format.
func SizeText(partitions int) string { return sizePrefix + strconv.Itoa(partitions) }

// HasSizePrefix reports whether the text of a note begins like a [SizeText].
func HasSizePrefix(text string) bool { return strings.HasPrefix(text, sizePrefix) }

// ParseSize returns the number of partitions in the text of a note, or 0 if it has none up to limit.
func ParseSize(text string, limit int) int {
	size, _ := strconv.Atoi(strings.TrimPrefix(text, sizePrefix))
	if size < 0 || size > limit {
		return 0
	}
	return size
}
