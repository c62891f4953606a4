package failover

import (
	"slices"
	"time"

	"github.com/simba-go/simba/actor"
)

// unloadedLine is a line, or earlier times of one, that the file has lost since this process last
// wrote the records. It tells which ticks were due during an outage.
//
// A dropped tick can still run, if a machine with the earlier file takes over before the crontab has
// caught up.
type unloadedLine struct {
	Line
	from, until moment // when the file had it
}

// keepUnloaded limits the memory of a standby, which never writes the records.
const keepUnloaded = moment(7 * 24 * time.Hour)

// unload remembers the lines of the file whose loadKey is not in next.
func (d *dispatcher) unload(next map[string]moment, now moment) {
	d.unloaded = slices.DeleteFunc(d.unloaded, func(u unloadedLine) bool { return now-u.until > keepUnloaded })
	for _, l := range d.file {
		if _, stays := next[loadKey(l)]; !stays {
			d.unloaded = append(d.unloaded, unloadedLine{l, d.loadedAt[loadKey(l)], now})
		}
	}
}

// settleUnloaded reports the ticks that were due in the file, but have reached no record. It returns
// the names of the lines whose recorded tick was removed before it was due.
func (d *dispatcher) settleUnloaded(ctx actor.Context, now moment, wasActive bool) (removedInTime map[string]bool) {
	removedInTime = map[string]bool{}
	for _, u := range d.unloaded {
		l, tick := d.lines[u.Name], u.after(max(u.from, d.claims.Through))
		switch {
		case l != nil && u.isDescribedBy(l.record):
			removedInTime[u.Name] = u.until < l.record.Next
		case !wasActive, tick > u.until: // the file of a standby makes no time due
		case l == nil || !l.listed:
			d.notify(&line{Line: u.Line}, "%s", droppedText(tick, whyRemovedUntil(u.until)))
		case l.next != tick && !l.skips(tick, now):
			d.drop(ctx, l, tick, whyRemovedUntil(u.until))
		}
	}
	d.unloaded = nil
	return removedInTime
}

// whyRemovedUntil is the reason for the first of the late ticks that an edit has dropped.
func whyRemovedUntil(end moment) string {
	return whyRemoved + "; the same holds for any later times before " + format(end)
}
