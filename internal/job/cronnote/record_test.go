package cronnote

import (
	"testing"

	"github.com/simba-go/simba/internal/schedule"
)

func TestFailureOfATimeThatWasDueKeepsTheEarlierOne(t *testing.T) {
	var r Record
	r.Fail(25, 10, "a", "disk full")
	r.Fail(26, 20, "a", "busy")
	if want := (schedule.OpenFailure{Tick: 10, At: 25}); r.Open != want {
		t.Errorf("got %+v, want %+v", r.Open, want)
	}
}

func TestWithdrawnLossIsNoOpenFailure(t *testing.T) {
	var r Record
	r.ReportLoss(25, Runner{Process: 7, Tick: 10})
	r.KeepOpenFailure(20, 0)
	r.Success = 26
	if !r.IsFailing() {
		t.Errorf("a time that was due has ended the loss: %+v", r)
	}
	if r.WithdrawLoss(7); r.IsFailing() {
		t.Errorf("the loss still counts: %+v", r)
	}
}
