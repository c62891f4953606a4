package cron

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/schedule/jobs"
)

// pausing is a crontab that an operator pauses, and that is then edited.
type pausing struct {
	*testing.T
	store    virtualStore
	ran      *recording
	machine  *machine
	operator *jobs.Operator
	restarts bool // an edit comes with a deployment instead of a reload
}

// withEachEdit runs a story with each way to edit the file. Package failover has those of its scheduler.
func withEachEdit(t *testing.T, text string, story func(p *pausing)) {
	for _, restarts := range []bool{false, true} {
		t.Run(fmt.Sprintf("restarts=%v", restarts), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, store virtualStore, ran *recording) {
				p := &pausing{T: t, store: store, ran: ran, restarts: restarts, machine: startMachine(t, store, ran, newFile(t), text)}
				p.operator = jobs.New(store.Store, simba.WithClock(store.clock))
				time.Sleep(time.Second)
				story(p)
			})
		})
	}
}

func (p *pausing) edit(text string) {
	if !p.restarts {
		p.machine.write(text)
		return
	}
	p.machine.stop()
	p.machine = startMachine(p.T, p.store, p.ran, p.machine.file, text)
}

func (p *pausing) check(_ any, err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// job returns the current job whose name has this program.
func (p *pausing) job(program string) (found jobs.Job) {
	all, err := p.operator.List(p.Context())
	p.check(nil, err)
	for _, j := range all {
		if strings.HasPrefix(j.Name, DefaultName+"."+program) && j.Leader != "" {
			found = j
		}
	}
	return found
}

func TestPauseOfACrontabCoversEditedAndNewLines(t *testing.T) {
	withEachEdit(t, "* * * * * bill\n", func(p *pausing) {
		p.check(p.operator.PauseSet(p.Context(), DefaultName, jobs.PauseOptions{}))
		p.edit("0-59 * * * * charge -v\n*/2 * * * * remind\n")
		expectRuns(p.T, p.ran, 3*time.Minute)
		p.machine.expectLog("was paused;", 0)
		if j := p.job("remind"); j.State != jobs.Paused {
			p.Errorf("the new line is %q, want paused", j.State)
		}
		p.check(p.operator.ResumeSet(p.Context(), DefaultName, jobs.ResumeOptions{SkipMissed: true}))
		expectRuns(p.T, p.ran, time.Minute, "00:04 charge -v", "00:04 remind")
		p.edit("* * * * * report\n")
		expectRuns(p.T, p.ran, time.Minute, "00:05 report")
	})
}

func TestEditedLineKeepsItsPause(t *testing.T) {
	for _, c := range []struct {
		name, edited, program string
		isDoubtful            bool
	}{
		{"an argument", "* * * * * bill -v\n", "bill", false},
		{"its program", "* * * * * charge -v\n", "charge", true},
		{"its times and an argument", "0-59 * * * * bill -v\n", "bill", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			withEachEdit(t, "* * * * * bill\n* * * * * remind\n", func(p *pausing) {
				p.check(p.operator.Pause(p.Context(), p.job("bill").Name, jobs.PauseOptions{Reason: "wrong prices"}))
				p.edit(c.edited + "* * * * * remind -v\n")
				expectRuns(p.T, p.ran, 2*time.Minute, "00:01 remind -v", "00:02 remind -v")
				j := p.job(c.program)
				if j.State != jobs.Paused || j.Pause.Reason != "wrong prices" || j.NeedsAttention() != c.isDoubtful {
					p.Fatalf("got %+v, want the pause of the old line", j)
				}
				p.check(p.operator.Resume(p.Context(), j.Name, jobs.ResumeOptions{SkipMissed: true}))
				p.edit(c.edited)
				_, command, _ := strings.Cut(c.edited, "* * * * ")
				expectRuns(p.T, p.ran, time.Minute, "00:03 "+strings.Trim(command, "* \n"))
				p.edit("* * * * * bill\n") // a rollback must not bring the pause back
				time.Sleep(30 * time.Second)
				p.ran.take() // it may make up for its missed times
				expectRuns(p.T, p.ran, 30*time.Second, "00:04 bill")
				p.machine.expectLog("was paused;", 0)
			})
		})
	}
}

func TestLineWithANewNameIsANewJob(t *testing.T) {
	withEachEdit(t, "* * * * * bill\n", func(p *pausing) {
		p.check(p.operator.Pause(p.Context(), p.job("bill").Name, jobs.PauseOptions{}))
		p.edit("# simba: name=bill-20270101\n* * * * * bill\n")
		expectRuns(p.T, p.ran, time.Minute, "00:01 bill")
		p.machine.expectLog("the removed job was paused", 1)
	})
}

func TestOperatorConfirmsADoubtfulPause(t *testing.T) {
	withEachEdit(t, "* * * * * bill\n", func(p *pausing) {
		old := p.job("bill").Name
		p.check(p.operator.Pause(p.Context(), old, jobs.PauseOptions{}))
		p.edit("* * * * * charge\n")
		expectRuns(p.T, p.ran, time.Minute)
		if j := p.job("charge"); !j.NeedsAttention() || !strings.Contains(j.Reason, "may be an edit") {
			p.Errorf("got %+v, want a job that asks for a decision", j)
		}
		p.check(p.operator.Pause(p.Context(), p.job("charge").Name, jobs.PauseOptions{}))
		p.check(p.operator.Resume(p.Context(), old, jobs.ResumeOptions{})) // that job is gone
		expectRuns(p.T, p.ran, time.Minute)
		if j := p.job("charge"); j.State != jobs.Paused || j.NeedsAttention() {
			p.Errorf("got %+v, want an ordinary pause", j)
		}
	})
}

func TestDifferentLineDoesNotInheritAPause(t *testing.T) {
	withEachEdit(t, "# simba: name=named\n*/3 * * * * a\n*/2 * * * * bill\n", func(p *pausing) {
		for _, program := range []string{"named", "bill"} {
			p.check(p.operator.Pause(p.Context(), p.job(program).Name, jobs.PauseOptions{}))
		}
		p.edit("* * * * * report\n")
		expectRuns(p.T, p.ran, time.Minute, "00:01 report")
		p.machine.expectLog("the removed job was paused", 2)
	})
}

func TestPauseThatHasEndedDoesNotHideANewOne(t *testing.T) {
	withEachEdit(t, "* * * * * bill\n", func(p *pausing) {
		p.check(p.operator.Pause(p.Context(), p.job("bill").Name, jobs.PauseOptions{For: 10 * time.Second}))
		time.Sleep(15 * time.Second)
		p.edit("* * * * * bill -v\n")
		expectRuns(p.T, p.ran, time.Minute, "00:01 bill -v")
		p.check(p.operator.Pause(p.Context(), p.job("bill").Name, jobs.PauseOptions{}))
		p.edit("* * * * * bill\n")
		expectRuns(p.T, p.ran, 2*time.Minute)
	})
}
