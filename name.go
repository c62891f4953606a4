package simba

import "github.com/simba-go/simba/backend"

// NameFor turns any text, such as an e-mail address, a path or a title in Chinese, into a valid
// name. Different texts have different names, short of a collision of 128 bits of SHA-256. The
// result is the same in every process and in every version of Simba.
//
// A valid name is returned unchanged. Any other text becomes at most 96 characters: its beginning,
// with _ for each run of invalid characters, then "--" and 32 hexadecimal digits of its hash. So
// does a valid name with such an ending; do not apply NameFor twice.
//
// The text is compared byte by byte. Normalise case and Unicode first if they should not matter.
func NameFor(text string) string { return backend.NameFor(text) }
