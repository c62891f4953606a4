package schedule

import (
	"github.com/simba-go/simba/actor"
)

// MaxSleep is the longest time between two checks of a schedule.
const MaxSleep = maxSleep

// StaleMessages returns messages from a schedule to itself that are out of date.
func StaleMessages() []actor.Message { return []actor.Message{tickTimer{}, clockReading{}} }
