package job

import (
	"encoding/json"
	"fmt"

	"github.com/simba-go/simba/observe"
)

// WarnUnreadable names a record that a running job takes for a missing one.
func WarnUnreadable(sink observe.Sink, lease string) {
	text := fmt.Sprintf("cannot read the record %s, so it counts as missing", lease)
	sink(observe.StoreWarning{Cause: "data", Text: text})
}

// checkControl warns of an unreadable control, which may have had a pause.
func checkControl(sink observe.Sink, lease, text string) {
	if text != "" && json.Unmarshal([]byte(text), new(Control)) != nil {
		WarnUnreadable(sink, lease)
	}
}
