package job

import (
	"math"
	"slices"

	"github.com/simba-go/simba/backend"
)

// MaxID is the greatest id that operators give to a pause or a request. Stored ids may be greater.
const MaxID = math.MaxUint32

// answerSize is the room that operators leave for a confirmation and the fields of a started run.
const answerSize = 241

// HasRoom reports whether the answers of leaders still fit into the note.
func (c Control) HasRoom() bool {
	return len(encode(c.withoutAnswers())) <= backend.MaxNote-answerSize
}

// withoutAnswers returns a copy of c with only the fields that operators write.
func (c Control) withoutAnswers() Control {
	var open []Request
	for _, r := range c.Runs {
		if r.IsOpen() {
			open = append(open, Request{ID: r.ID, By: r.By, Tick: r.Tick, State: RequestAccepted})
		}
	}
	c.Runs, c.Confirmed, c.StepDown.Obeyed, c.Conflict = open, Confirmation{}, 0, Conflict{}
	return c
}

// Enqueue adds a request, unless the note would then lack the room to pause the job and to make its
// leader step down.
func (c *Control) Enqueue(r Request) {
	if c.Find(r.ID) != nil {
		return
	}
	const moment = 9_999_999_999_999 // has as many digits as a time
	full := Control{
		Name:     c.Name,
		Pause:    Pause{ID: MaxID, Since: moment, Until: moment},
		StepDown: StepDown{Token: math.MaxInt64, Until: moment},
		Runs:     append(slices.Clone(c.Runs), r),
		Skip:     moment,
	}
	for i := range full.Runs {
		full.Runs[i].By = ""
	}
	if full.HasRoom() {
		c.Runs = append(c.Runs, r)
	}
}

// MakeRoom shortens labels and the reason of the pause, until the answers of leaders fit.
func (c *Control) MakeRoom() {
	for !c.HasRoom() && c.shortenText() {
	}
}

// shortenText shortens the least important text of an operator, and reports whether there was one.
func (c *Control) shortenText() bool {
	for i := range slices.Backward(c.Runs) {
		if r := &c.Runs[i]; r.IsOpen() && r.By != "" {
			r.By = ""
			return true
		}
	}
	switch {
	case c.StepDown.By != "":
		c.StepDown.By = ""
	case c.Pause.Reason != "":
		c.Pause.Reason = shorten(c.Pause.Reason)
	case c.Pause.By != "":
		c.Pause.By = shorten(c.Pause.By)
	case c.Pause.ID != 0 && c.Resumed != 0: // Enqueue leaves no room for an exemption beside a pause
		c.Resumed = 0
	default:
		return false
	}
	return true
}

// shorten removes at least one character from the end of text, and marks the cut.
func shorten(text string) string {
	const mark = "..."
	runes := []rune(text)
	if len(runes) <= len(mark)+1 {
		return ""
	}
	return string(runes[:len(runes)-len(mark)-1]) + mark
}

// text returns the control as a note. To make it fit, it drops old results and shortens texts.
func (c Control) text() string {
	if c.Pause == (Pause{}) && c.Confirmed == (Confirmation{}) && c.StepDown == (StepDown{}) &&
		len(c.Runs) == 0 && c.Resumed == 0 && c.Skip == 0 && c.Conflict == (Conflict{}) {
		return ""
	}
	for {
		if text := encode(c); len(text) <= backend.MaxNote {
			return text
		}
		if c.Conflict != (Conflict{}) { // its standby still warns
			c.Conflict = Conflict{}
			continue
		}
		if !c.shortenResults() && !c.dropPause() && !c.shortenText() { // only after an edit by hand
			c.Runs, c.Name = c.Runs[:max(0, len(c.Runs)-1)], halve(c.Name)
		}
	}
}

// dropPause removes the After and Deaths of a request, for which operators leave no room, and reports
// whether there were any. The next leader then uses the back-off.
func (c *Control) dropPause() bool {
	i := slices.IndexFunc(c.Runs, func(r Request) bool { return r.After != 0 || r.Deaths != Deaths{} })
	if i >= 0 {
		c.Runs[i].After, c.Runs[i].Deaths = 0, Deaths{}
	}
	return i >= 0
}

// shortenResults shortens an error or drops the oldest result, and reports whether there was one.
func (c *Control) shortenResults() bool {
	const keptResults = 2 // an operator may still wait for the one before the last
	var results []int
	longest := -1
	for i, r := range c.Runs {
		if !r.IsOpen() {
			results = append(results, i)
		}
		if r.Error != "" && (longest < 0 || len(r.Error) > len(c.Runs[longest].Error)) {
			longest = i
		}
	}
	cancelled := slices.IndexFunc(c.Runs, func(r Request) bool { return r.IsCancelled() && r.Error != "" })
	switch {
	case longest >= 0 && len(results) <= keptResults:
		c.Runs[longest].Error = Shorten(c.Runs[longest].Error, len(c.Runs[longest].Error)/2)
	case cancelled >= 0: // the code marks a cancellation, and an operator may wait for each of them
		c.Runs[cancelled].Error = ""
	case len(results) > 0:
		c.Runs = slices.Delete(c.Runs, results[0], results[0]+1)
	default:
		return false
	}
	return true
}
