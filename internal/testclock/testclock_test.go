package testclock

import (
	"testing"
	"testing/synctest"
	"time"
)

type name string

func (n name) Name() string { return string(n) }

func TestOriginDependsOnlyOnTheNameAndTheSeed(t *testing.T) {
	first, again, other := Origin(name("a")), Origin(name("a")), Origin(name("b"))
	t.Setenv(seedVariable, "a different seed")
	if seeded := Origin(name("a")); again != first || other == first || seeded == first {
		t.Errorf("the origin is %v, then %v; %v for another test, %v with another seed", first, again, other, seeded)
	}
}

func TestClockRunsFromItsOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(t)
		time.Sleep(time.Minute)
		if got := time.Duration(c.Now()) - time.Minute; got != Origin(t) || got < earliest || got > latest {
			t.Errorf("the clock began at %v, want %v", got, Origin(t))
		}
	})
}
