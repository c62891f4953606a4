package simba

import (
	"github.com/simba-go/simba/observe"
	"github.com/simba-go/simba/session"
)

// Former names.
//
// Deprecated: Use the names on the right.
const (
	NotEnded       = ReasonNone
	Stopped        = ReasonStopped
	SteppedDown    = ReasonSteppedDown
	DeadlinePassed = ReasonDeadlinePassed
	SessionExpired = ReasonSessionExpired
	TakenOver      = ReasonTakenOver
	Yield          = StepDown
	Finish         = Stop
)

// Event is a former name.
//
// Deprecated: Use [observe.Event].
type Event = observe.Event

// ShortError is a former name. It has the fields Name, Token, Remaining and Least.
//
// Deprecated: Use [InsufficientTimeError].
type ShortError = InsufficientTimeError

// InUseError says that another lock or election of this client uses the lease Name.
//
// Deprecated: Use [HeldError] and its field ThisClient.
type InUseError = session.InUseError

// As lets [errors.As] find an [*InUseError] if ThisClient is set.
func (e *HeldError) As(target any) bool {
	inUse, ok := target.(**InUseError)
	if !ok || !e.ThisClient {
		return false
	}
	*inUse = &InUseError{Name: e.Holder.Name}
	return true
}
