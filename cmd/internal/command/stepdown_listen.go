package command

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/control"
)

// stepDowner is an election or a schedule.
type stepDowner interface {
	Name() string
	Term() *simba.Term
	StepDown(ctx context.Context, cooldown time.Duration) error
}

// stepDownHandler handles requests of simba stepdown.
type stepDownHandler struct {
	stepDowner
	log *slog.Logger
}

// Token implements [control.Leader].
func (l stepDownHandler) Token(lease, session string) uint64 {
	if lease != l.Name() {
		return 0
	}
	return tokenIn(l.Term(), session)
}

// tokenIn returns the token of a term, or 0 if it is nil or belongs to another session.
func tokenIn(t *simba.Term, session string) uint64 {
	if t != nil && t.Session() == session {
		return t.Token()
	}
	return 0
}

// StepDown implements [control.Leader].
func (l stepDownHandler) StepDown(ctx context.Context, lease string, cooldown time.Duration) error {
	logStepDown(l.log, lease, cooldown)
	return l.stepDowner.StepDown(ctx, cooldown)
}

func logStepDown(log *slog.Logger, lease string, cooldown time.Duration) {
	log.Warn("simba: stepping down, as requested by simba stepdown", "name", lease, "for", cooldown)
}

// memberHandler handles requests of simba stepdown for partitions.
type memberHandler struct {
	*simba.Group
	log *slog.Logger
}

// Token implements [control.Leader].
func (m memberHandler) Token(lease, session string) uint64 {
	if p, ok := m.partition(lease); ok {
		return tokenIn(m.Term(p), session)
	}
	return 0
}

// StepDown implements [control.Leader].
func (m memberHandler) StepDown(ctx context.Context, lease string, cooldown time.Duration) error {
	logStepDown(m.log, lease, cooldown)
	p, _ := m.partition(lease)
	return m.Group.StepDown(ctx, p, cooldown)
}

// partition returns the number of a partition of the group.
func (m memberHandler) partition(lease string) (p int, ok bool) {
	number, ok := strings.CutPrefix(lease, m.Name()+":")
	p, err := strconv.Atoi(number)
	return p, ok && err == nil
}

// listenForStepDown makes this process accept requests of simba stepdown. If it cannot listen, it logs a warning, and CMD runs
// all the same. The caller must call disconnect before simba exits: it hands over the lease, closes the session and stops
// listening.
func (a *app) listenForStepDown(c *connection, f stepDowner) (disconnect func()) {
	log := a.global.logger()
	stop := a.listen(c, f.Name(), stepDownHandler{f, log})
	return func() {
		if err := c.disconnect(a.signals); err != nil {
			log.Warn("simba: the lease was not released and remains held until it expires", "name", f.Name(), "err", err)
		}
		stop()
	}
}

// listen accepts requests of simba stepdown until the caller calls stop.
func (a *app) listen(c *connection, name string, l control.Leader) (stop func()) {
	if c.location.Private() { // simba stepdown cannot find out who leads
		return func() {}
	}
	listener, err := control.Listen(control.Folder(), name, l)
	if err != nil {
		a.global.logger().Warn("simba: cannot listen for simba stepdown", "name", name, "err", err)
		return func() {}
	}
	return listener.Close
}
