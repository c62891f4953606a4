package testseed

import "testing"

func TestNumbersDependOnTheSeedAndTheName(t *testing.T) {
	draw := func(seed, name string) uint64 {
		t.Setenv(Variable, seed)
		return New(name).Uint64()
	}
	first := draw("", "a")
	if draw("1", "a") != first {
		t.Error("the default seed is not 1")
	}
	if draw("2", "a") == first || draw("1", "b") == first {
		t.Error("a different seed or name gives the same number")
	}
}
