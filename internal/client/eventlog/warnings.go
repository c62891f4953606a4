package eventlog

import "time"

const warningInterval = time.Minute

// warning is a message about an election or a group.
type warning struct{ message, name string }

// clientWide is the name of warnings about the session and its calls. No lease has this name.
const clientWide = "the client"

// warningLimiter has the last warnings about the names that are in use, by name and message.
type warningLimiter map[string]map[string]*recentWarning

type recentWarning struct {
	loggedAt   time.Time
	suppressed int
	ended      bool // its recovery was logged
}

// warnLimited logs w at most once per warningInterval, with the number of lines left out before.
func (l *eventLog) warnLimited(now time.Time, w warning, args ...any) {
	suppressed, ok := l.warnings.allow(now, w)
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	if ok {
		l.log.Warn(w.message, args...)
	}
}

func (l warningLimiter) allow(now time.Time, w warning) (suppressed int, ok bool) {
	if r := l[w.name][w.message]; r != nil {
		if l.isRecent(now, w) {
			r.suppressed++
			return 0, false
		}
		suppressed = r.suppressed
	}
	l.begin(now, w)
	return suppressed, true
}

// isRecent reports whether it is too early to log w again.
func (l warningLimiter) isRecent(now time.Time, w warning) bool {
	r := l[w.name][w.message]
	return r != nil && now.Sub(r.loggedAt) < warningInterval
}

// begin records that the caller has logged w at the time now.
func (l warningLimiter) begin(now time.Time, w warning) {
	if l[w.name] == nil {
		l[w.name] = make(map[string]*recentWarning)
	}
	l[w.name][w.message] = &recentWarning{loggedAt: now}
}

// end reports whether w was logged since it last ended.
func (l warningLimiter) end(w warning) bool {
	r := l[w.name][w.message]
	if r == nil || r.ended {
		return false
	}
	r.ended = true
	return true
}
