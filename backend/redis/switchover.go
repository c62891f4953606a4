package redis

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// errReplaced is the error of a call whose server is about to lose its data to a new master.
var errReplaced = errors.New("a failover replaces this master, so the outcome of the call is unknown")

// silencePause is for how long a Sentinel is not asked after it has not answered in time.
const silencePause = 5 * time.Second

// confirm returns an error if the answer that n has just given may not survive a planned failover.
//
// Sentinel promotes a replica without stopping the old master. It names the new master only later,
// and until then only the Sentinel that leads the failover knows of it. So confirm asks all of them
// after the write: a failover that has not begun by then finds the write on its way to the replicas.
// Sentinels that do not answer are ignored.
func (r *router) confirm(ctx context.Context, n *node) error {
	if !r.verifies {
		return nil
	}
	if r.sentinels != nil {
		views, refused := r.sentinels.ask(ctx)
		if isReplaced(n.addr, views) {
			return errReplaced
		}
		if !refused {
			return nil
		}
	}
	if err := n.replicas.check(ctx, n.calls); err != nil {
		return err
	}
	if current, err := r.master(ctx, true); err != nil || current != n {
		return errReplaced
	}
	return nil
}

// promotionTime is how long Sentinels may need to name a replica that they have promoted.
const promotionTime = 5 * time.Second

// replicaCount notices a failover without the Sentinels: a promoted replica leaves its master.
//
// It serves the application's own Sentinel client, and a user who may not call SENTINEL MASTER.
// Calls for notes then fail for promotionTime after the master has lost a replica. A client that
// starts in that time can lose notes.
type replicaCount struct {
	mu           sync.Mutex
	expected     int
	missingSince time.Time // zero while the master has that many
}

// check returns errReplaced if a replica has been missing for less than promotionTime.
func (c *replicaCount) check(ctx context.Context, master *goredis.Client) error {
	info, err := master.Info(ctx, "replication").Result()
	if _, refused := errors.AsType[goredis.Error](err); err != nil && !refused {
		return err
	}
	connected, _ := strconv.Atoi(infoField(info, "connected_slaves"))
	c.mu.Lock()
	defer c.mu.Unlock()
	if connected < c.expected && c.missingSince.IsZero() {
		c.missingSince = time.Now()
	}
	if connected < c.expected && time.Since(c.missingSince) < promotionTime {
		return errReplaced
	}
	c.expected, c.missingSince = connected, time.Time{}
	return nil
}

// sentinelView is what one Sentinel knows of the master.
type sentinelView struct {
	addr        string // during a failover, that of the old master
	epoch       int64  // grows with each failover
	failingOver bool
}

// isReplaced reports whether a Sentinel is replacing the master at addr, or has replaced it.
func isReplaced(addr string, views []sentinelView) bool {
	own, other := int64(-1), int64(-1) // the greatest epochs of addr and of a different master
	for _, v := range views {
		switch {
		case v.addr == addr && v.failingOver:
			return true
		case v.addr == addr, v.failingOver: // addr may be the replica that this failover has promoted
			own = max(own, v.epoch)
		default:
			other = max(other, v.epoch)
		}
	}
	return other > own
}

// sentinelPanel has connections to all Sentinels of a master.
type sentinelPanel struct {
	name    string // of the master
	connect connectFunc

	mu      sync.Mutex
	members map[string]*panelMember // by address
}

type panelMember struct {
	client      *goredis.Client
	silentUntil time.Time
}

// update replaces the Sentinels.
func (p *sentinelPanel) update(addrs []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr, m := range p.members {
		if !slices.Contains(addrs, addr) {
			m.client.Close()
			delete(p.members, addr)
		}
	}
	for _, addr := range addrs {
		if p.members[addr] == nil {
			p.members[addr] = &panelMember{client: p.connect(addr, renewalConns)}
		}
	}
}

// ask returns the views of the Sentinels that answer in time. refused says that one has answered
// with an error, for example because the user lacks the permission.
func (p *sentinelPanel) ask(ctx context.Context) (views []sentinelView, refused bool) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait(ctx))
	defer cancel()
	var asking sync.WaitGroup
	p.mu.Lock()
	for _, m := range p.members {
		if time.Now().Before(m.silentUntil) {
			continue
		}
		asking.Go(func() {
			began := time.Now()
			cmd := goredis.NewMapStringStringCmd(ctx, "sentinel", "master", p.name)
			err := m.client.Process(ctx, cmd)
			p.mu.Lock()
			defer p.mu.Unlock()
			switch _, answered := errors.AsType[goredis.Error](err); {
			case err == nil:
				f := cmd.Val()
				epoch, _ := strconv.ParseInt(f["config-epoch"], 10, 64)
				views = append(views, sentinelView{net.JoinHostPort(f["ip"], f["port"]), epoch, strings.Contains(f["flags"], "failover_in_progress")})
			case answered:
				refused = true
			case time.Since(began) > askNextAfter:
				m.silentUntil = time.Now().Add(silencePause)
			}
		})
	}
	p.mu.Unlock()
	asking.Wait()
	return views, refused
}
