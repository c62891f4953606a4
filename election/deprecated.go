package election

// Former names.
//
// Deprecated: Use the names on the right.
const (
	Hold           = PolicyHold
	Restart        = PolicyRestart
	Yield          = PolicyStepDown
	Finish         = PolicyStop
	HandedOverLast = HandedOverToStop
)
