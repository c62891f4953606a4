package job

import (
	"encoding/json"
	"strings"

	"github.com/simba-go/simba/observe"
)

const unreadablePrefix = "cannot read the record "

// WarnUnreadable names a record that a running job takes for a missing one.
func WarnUnreadable(sink observe.Sink, lease string) {
	text := unreadablePrefix + lease + ", so it counts as missing"
	sink(observe.StoreWarning{Cause: "data", Text: text})
}

// IsAboutUnreadable reports whether w comes from [WarnUnreadable].
func IsAboutUnreadable(w observe.StoreWarning) bool {
	return strings.HasPrefix(w.Text, unreadablePrefix)
}

// checkControl warns of an unreadable control, which may have had a pause.
func checkControl(sink observe.Sink, lease, text string) {
	if text != "" && json.Unmarshal([]byte(text), new(Control)) != nil {
		WarnUnreadable(sink, lease)
	}
}
