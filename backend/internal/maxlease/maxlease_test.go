package maxlease

import (
	"errors"
	"testing"
	"time"

	"github.com/simba-go/simba/backend"
)

func TestParse(t *testing.T) {
	if limit, err := Parse("1m30s"); limit != 90*time.Second || err != nil {
		t.Errorf("got %v, %v", limit, err)
	}
	for _, text := range []string{"", "30", "0", "-1s", "30ns", "long"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestCheck(t *testing.T) {
	if err := errors.Join(Check(time.Hour, 0), Check(time.Second, time.Second)); err != nil {
		t.Error(err)
	}
	if err := Check(time.Second+1, time.Second); !errors.Is(err, backend.ErrURL) {
		t.Errorf("got %v", err)
	}
}

func TestFinding(t *testing.T) {
	for _, c := range []struct {
		limit  time.Duration
		leases []time.Duration
		want   backend.Status
	}{
		{0, nil, backend.OK},
		{0, []time.Duration{2, 2}, backend.OK},
		{0, []time.Duration{3, 2}, backend.Warning},
		{3, []time.Duration{3, 2}, backend.OK},
		{2, []time.Duration{3, 3}, backend.Warning},
	} {
		if f := Finding(c.limit, c.leases); f.Status != c.want || (f.Advice == "") != (c.want == backend.OK) {
			t.Errorf("limit %v, leases %v: got %+v, want %s", c.limit, c.leases, f, c.want)
		}
	}
}
