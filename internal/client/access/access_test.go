package access

import (
	"slices"
	"testing"
)

func TestClientShowsSchedulesThatItDoesNotRun(t *testing.T) {
	var client Handle[string]
	if got := OtherSchedules(&client); got != nil {
		t.Errorf("a new client has %q", got)
	}
	want := []string{"backup"}
	ShowSchedules(&client, func() []string { return want })
	if got := OtherSchedules(&client); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
