package fencepgx

// Beginner is a former name.
//
// Deprecated: Use [TxBeginner].
type Beginner = TxBeginner
