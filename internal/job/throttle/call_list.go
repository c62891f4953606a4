package throttle

import (
	"container/list"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
)

// callList has calls of Once in the order of their arrival. Each operation takes constant time. The
// zero value is empty.
type callList struct {
	order list.List
	byRef map[actor.Ref]*list.Element
}

type listedCall struct {
	ref   actor.Ref
	since actor.Instant
	read  *backend.ReadNotesRequest // of a call that waits
}

func (l *callList) len() int { return len(l.byRef) }

func (l *callList) oldest() listedCall { return l.order.Front().Value.(listedCall) }

func (l *callList) newest() listedCall { return l.order.Back().Value.(listedCall) }

func (l *callList) add(call listedCall) {
	if l.byRef == nil {
		l.byRef = make(map[actor.Ref]*list.Element)
	}
	l.byRef[call.ref] = l.order.PushBack(call)
}

// remove returns the call of ref, and whether the list had it.
func (l *callList) remove(ref actor.Ref) (listedCall, bool) {
	e := l.byRef[ref]
	if e == nil {
		return listedCall{}, false
	}
	delete(l.byRef, ref)
	return l.order.Remove(e).(listedCall), true
}

// all yields the calls, the oldest first.
func (l *callList) all(yield func(listedCall) bool) {
	for e := l.order.Front(); e != nil; e = e.Next() {
		if !yield(e.Value.(listedCall)) {
			return
		}
	}
}
