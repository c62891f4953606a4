package lock

// Former names.
//
// Deprecated: Use the names on the right.
const (
	LoseLast = LastTermLost
	Settle   = AllReleased
)
