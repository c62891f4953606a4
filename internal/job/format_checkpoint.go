package job

import (
	"encoding/base64"
	"strings"
)

// MaxCheckpoint is the largest size of a checkpoint, in bytes. In base64 it fits into a note.
const MaxCheckpoint = 700

// Checkpoint is the content of a checkpoint; it is empty if none was saved.
type Checkpoint string

const checkpointPrefix = "checkpoint "

// IsCheckpoint reports whether the text of a note is a checkpoint.
func IsCheckpoint(text string) bool { return strings.HasPrefix(text, checkpointPrefix) }

// HasOtherUse reports whether a note has a text that is no checkpoint, such as a tick.
func HasOtherUse(text string) bool { return text != "" && !IsCheckpoint(text) }

// CheckpointText returns the note of a checkpoint.
func CheckpointText(v Checkpoint) string {
	return checkpointPrefix + base64.StdEncoding.EncodeToString([]byte(v))
}

// ParseCheckpoint returns the checkpoint in the text of a note, and whether that is valid.
func ParseCheckpoint(text string) (Checkpoint, bool) {
	value, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(text, checkpointPrefix))
	return Checkpoint(value), err == nil && !HasOtherUse(text) && len(value) <= MaxCheckpoint
}
