package backend

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
)

// MaxName is the largest length of a name, in bytes.
const MaxName = 128

// NameError is the error for an invalid lease name.
type NameError struct {
	Name string // the invalid name
	Why  string // the reason, such as "it is empty"
}

// Error says what is wrong with the name, and which names are valid.
func (e *NameError) Error() string {
	if CheckName(e.Name) == nil { // its form is not the problem
		return fmt.Sprintf("simba: invalid name %q: %s", e.Name, e.Why)
	}
	return fmt.Sprintf("simba: invalid name %q: %s; a name has 1 to %d characters of A-Z a-z 0-9 . _ : - and is not \".\" or \"..\"; simba.NameFor makes one from any text",
		e.Name, e.Why, MaxName)
}

// CheckName returns a [*NameError] if name is not a valid lease name (R17). Clients check each name before
// they send it, so a store can use it unchanged in a path, a key or a statement.
func CheckName(name string) error {
	switch {
	case name == "":
		return &NameError{name, "it is empty"}
	case len(name) > MaxName:
		return &NameError{name[:MaxName] + "...", fmt.Sprintf("it has %d characters", len(name))}
	case name == "." || name == "..":
		return &NameError{name, "it means a folder"}
	}
	for _, r := range name {
		if !nameRune(r) {
			return &NameError{name, fmt.Sprintf("it contains %q", r)}
		}
	}
	return nil
}

func nameRune(r rune) bool {
	switch {
	case 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
		return true
	}
	return r == '.' || r == '_' || r == ':' || r == '-'
}

// The parts of a name that [NameFor] derives. Stored names depend on these values.
const (
	maxReadable   = 62
	hashSeparator = "--"
	hashDigits    = 32
)

// NameFor returns a valid name for any text. simba.NameFor states the format, and also avoids
// the names that Simba reserves.
func NameFor(text string) string {
	if CheckName(text) == nil && !endsInHash(text) {
		return text
	}
	return HashedName(text)
}

// HashedName returns the name that [NameFor] derives from a text which is not a valid name.
func HashedName(text string) string {
	readable := make([]byte, 0, maxReadable)
	for i := 0; i < len(text) && len(readable) < maxReadable; i++ {
		switch c := text[i]; {
		case nameRune(rune(c)):
			readable = append(readable, c)
		case i == 0 || nameRune(rune(text[i-1])):
			readable = append(readable, '_')
		}
	}
	if text == "" {
		readable = append(readable, '_') // a leading dash would read as a flag
	}
	sum := sha256.Sum256([]byte(text))
	return string(readable) + hashSeparator + hex.EncodeToString(sum[:hashDigits/2])
}

// endsInHash reports whether [NameFor] could have derived name from a different text.
func endsInHash(name string) bool {
	i := len(name) - hashDigits
	return i > 0 && strings.HasSuffix(name[:i], hashSeparator) && strings.Trim(name[i:], "0123456789abcdef") == ""
}
