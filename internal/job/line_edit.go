package job

// A LineEdit says which removed lines of a crontab a new one may be an edit of. The name of a line
// follows from its command, so an edit ends one job and begins a different one. An operator who has
// paused the line still expects it not to run. The zero value replaces no line.
type LineEdit struct {
	// Replaces has the names of those jobs, with spaces between them, because sets compare options.
	Replaces  string
	IsCertain bool  // they have the times and the program of the new line
	At        int64 // when the process has found the edit, in milliseconds since 1970
}

// CarryOver gives c, the control of the job name, the pause of the lines that it replaces. Its leader
// stores the result, because later processes do not know of the edit.
//
// If a paused line is edited, resumed and rolled back, its first job returns with the old pause,
// which then ends.
func (e LineEdit) CarryOver(name string, c *Control, replaced []Control, now int64) {
	var resumed int64
	allResumed := len(replaced) > 0 // after the pause of c, and before the edit
	for _, old := range replaced {
		p := old.Pause.At(now)
		isNews := p.ID != 0 && max(c.Resumed, c.Pause.Since) < p.Since
		if isNews && c.Pause.At(now).ID == 0 {
			p.Doubtful = p.Doubtful || !e.IsCertain
			c.Name, c.Pause, c.Resumed = HiddenName(name, ControlName(name)), p, 0
			c.MakeRoom()
		}
		allResumed = allResumed && p.ID == 0 && old.Resumed >= max(c.Pause.Since, 1) && old.Resumed <= e.At
		resumed = max(resumed, old.Resumed)
	}
	if allResumed && c.Pause.ID != 0 {
		c.Pause, c.Resumed = Pause{}, resumed
	}
}
