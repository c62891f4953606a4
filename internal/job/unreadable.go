package job

import (
	"encoding/json"
	"math"

	"github.com/simba-go/simba/observe"
)

// UnreadableCause is the cause of the warnings of [WarnUnreadable]. A snapshot keeps one warning for
// each cause, so they must not share that of lost data.
const UnreadableCause = "unreadable"

// WarnUnreadable names a record that a running job takes for a missing one.
func WarnUnreadable(sink observe.Sink, lease string) {
	text := "cannot read the record " + lease + ", so it counts as missing"
	sink(observe.StoreWarning{Cause: UnreadableCause, Text: text})
}

// HasUnknownFormat reports whether a note is none of those that a job keeps under the lease of its
// work or its group. It is then damaged, or a program has written it directly.
func HasUnknownFormat(text string) bool {
	_, isTick := ParseTick(text)
	_, isComplete := ParseCompletion(text)
	isSize := HasSizePrefix(text) && ParseSize(text, math.MaxInt) > 0
	return HasOtherUse(text) && !isTick && !isComplete && !isSize
}

// CheckControl warns of an unreadable control, which may have had a pause.
func CheckControl(sink observe.Sink, lease, text string) {
	if text != "" && json.Unmarshal([]byte(text), new(Control)) != nil {
		WarnUnreadable(sink, lease)
	}
}
