package api_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/sim"
)

// register is the model of the checkpoint of one name.
type register struct {
	now   int // counts the starts and ends of calls
	saves []*save
}

type save struct {
	value        string
	began, ended int // ended is 0 during the call
	confirmed    bool
}

// register returns the model of a name. The caller holds the judge's lock.
func (p *program) register(name string) *register {
	if p.registers[name] == nil {
		p.registers[name] = &register{now: 2, saves: []*save{{began: 1, ended: 2, confirmed: true}}}
	}
	return p.registers[name]
}

// mayLoad reports whether a load that began at a moment may return value: no confirmed save lies wholly between the two.
func (r *register) mayLoad(value string, began int) bool {
	return slices.ContainsFunc(r.saves, func(s *save) bool {
		return s.value == value && (s.ended == 0 || !slices.ContainsFunc(r.saves, func(later *save) bool {
			return later.confirmed && later.began > s.ended && later.ended <= began
		}))
	})
}

// saving makes a call that may change the checkpoint of name to value, and has done so if it returns nil.
func (p *program) saving(name string, value []byte, call func() error) error {
	var r *register
	s := &save{value: string(value)}
	p.judge.locked(func() {
		r = p.register(name)
		r.now++
		s.began, r.saves = r.now, append(r.saves, s)
	})
	err := call()
	p.judge.locked(func() {
		r.now++
		s.ended, s.confirmed = r.now, err == nil
	})
	return err
}

// loading makes a call that returns the checkpoint of name, and checks it.
func (c *programClient) loading(name string, call func() ([]byte, error)) error {
	var began int
	c.judge.locked(func() { began = c.register(name).now })
	value, err := call()
	c.judge.locked(func() {
		// The success of a key clears its checkpoint.
		cleared := value == nil && strings.Contains(name, ":simba.key.")
		if err == nil && !cleared && !c.register(name).mayLoad(string(value), began) {
			c.judge.violate(sim.FreshCheckpoint, "%s: the checkpoint of %s is %.40q, which was replaced or never saved", c.id, name, value)
		}
	})
	return err
}

// drawValue returns a checkpoint that is empty or unique, with any bytes.
func (c *programClient) drawValue(key string) []byte {
	if c.roll(key, 8) == 0 {
		return nil
	}
	value := fmt.Append(nil, c.roll(key, 1<<30), " ")
	for size := oneOf(&c.dice, key, 0, 255, 256, simba.MaxCheckpoint); len(value) < size; {
		value = append(value, byte(len(value)))
	}
	return value
}

// checkpoint loads and saves the checkpoint of a term a few times, and calls its other methods.
func (c *programClient) checkpoint(ctx context.Context, key string, t *simba.Term) {
	ctx, name := context.WithoutCancel(ctx), draw(t.Name)()
	for range c.roll(key, 4) {
		var err error
		if c.roll(key, 2) == 0 {
			err = c.loading(name, func() ([]byte, error) { return draw(t.LoadCheckpoint)(ctx) })
		} else {
			value := c.drawValue(key)
			err = c.saving(name, value, func() error { return draw(t.SaveCheckpoint)(ctx, value) })
			c.judge.logf(c, "saves %.12q in %v: %v", value, leaseOf(t), err)
		}
		if err != nil && c.calm && c.isValid(t) {
			c.judge.violate(sim.FreshCheckpoint, "%s: the checkpoint of the valid term %v fails: %v", c.id, leaseOf(t), err)
		}
	}
	// In this order, no answer may be better than the one before.
	live := []bool{
		draw(t.Context)().Err() == nil, draw(t.Reason)() == simba.ReasonNone, draw(t.Valid)(), draw(t.Remaining)() > 0, draw(t.EnsureValid)(0) == nil,
	}
	if c.isClosing() && context.Cause(t.Context()) == simba.ErrHandover {
		live = live[1:] // Close cancels the context of a lock that is still valid; see Term.Context
	}
	if i := slices.Index(live, false); i >= 0 && slices.Contains(live[i:], true) || draw(t.Done)() != t.Context().Done() {
		c.judge.violate(sim.NeverValidAgain, "%s: the methods of %v say %v", c.id, leaseOf(t), live)
	}
	if draw(t.Token)() == 0 || draw(t.Session)() == "" {
		c.t.Errorf("%s: %v has no token or no session", c.id, leaseOf(t))
	}
}
