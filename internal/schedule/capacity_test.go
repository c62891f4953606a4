package schedule

import "testing"

func TestCapacityDoublesWithEachReturn(t *testing.T) {
	for returns, want := range []int{3, 6, 12} {
		var c Capacity
		c.SetLimit(3)
		c.Take(0)
		c.Release()
		got := 0
		for c.Take(returns) {
			got++
		}
		if got != want {
			t.Errorf("after %d returns, %d jobs fit, want %d", returns, got, want)
		}
	}
}
