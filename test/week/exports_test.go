package week_test

import (
	"fmt"
	"slices"
	"time"
)

// exportTime is a row of the table in which customers set the time of their daily export.
type exportTime struct {
	At       time.Duration // when it was written
	Customer int
	Minute   int // after 03:00, or noExport
}

const (
	noExport = -1
	// tableLag is how long a replica may take to read a changed table.
	tableLag = 30 * time.Second
)

func (e exportTime) plan(w *world) {
	w.at(e.At, func() {
		w.do(func() {
			w.tell("customer", "EDITS %+v", e)
			w.exportTimes = append(w.exportTimes, e)
			close(w.tableChanged)
			w.tableChanged = make(chan struct{})
		})
		time.Sleep(tableLag)
	})
	for night := e.At.Truncate(day); night < 7*day && e.Minute > 0; night += day {
		w.at(night+e.timeOfDay(), func() {}) // is not skipped
	}
}

func (e exportTime) job() string { return exportJob(e.Customer) }
func (e exportTime) timeOfDay() time.Duration {
	return reportHour + time.Duration(e.Minute)*time.Minute
}

func exportJob(customer int) string { return fmt.Sprint("exports.", customer) }

// exportHistory returns the rows of a customer, the current one last. The caller holds w.mu.
func (w *world) exportHistory(customer int) []exportTime {
	edits := filter(w.exportTimes, func(e exportTime) bool { return e.Customer == customer })
	return append([]exportTime{{Customer: customer}}, edits...)
}

// readExportTimes returns the table, and a channel that is closed when it changes.
func (r *replica) readExportTimes() (rows []exportTime, changed <-chan struct{}) {
	r.w.do(func() {
		for customer := range customers + r.w.Exports {
			history := r.w.exportHistory(customer)
			rows = append(rows, history[len(history)-1])
		}
		changed = r.w.tableChanged
	})
	return slices.DeleteFunc(rows, func(e exportTime) bool { return e.Minute == noExport }), changed
}

// followExportTimes implements [outside].
func (r *replica) followExportTimes(update func([]exportTime) error) error {
	rows, changed := r.readExportTimes()
	err := update(rows)
	r.w.goroutines.Go(func() {
		for {
			select {
			case <-changed:
			case <-r.running.Done():
				return
			}
			time.Sleep(time.Duration(r.w.random(int(tableLag.Milliseconds()))) * time.Millisecond)
			rows, changed = r.readExportTimes()
			if err := update(rows); err != nil && r.running.Err() == nil {
				r.w.do(func() { r.w.fail("needless failure of Update: %v", err) })
			}
		}
	})
	return err
}

// wasRemoved reports whether a job has been missing from a replica's list at some time since t. The
// caller holds w.mu.
func (w *world) wasRemoved(job string, t time.Time) bool {
	rows := filter(w.exportTimes, func(e exportTime) bool { return e.job() == job })
	for i, row := range rows {
		if row.Minute == noExport && (i == len(rows)-1 || w.start.Add(rows[i+1].At+tableLag).After(t)) {
			return true
		}
	}
	return false
}
