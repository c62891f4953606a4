package redis

import (
	"context"
	"errors"
	"fmt"

	goredis "github.com/redis/go-redis/v9"
)

// Each acquisition checks for lost data with INFO. A check for each connection would miss a server
// that was a replica in between.
//
// Where scripts cannot call INFO, the store calls it around each script on the same connection. If
// a proxy changes the server in between, the answer is discarded, but that one script may have
// passed a lease to a waiting session.

// identitySource says how scripts learn the role and the master_replid of their server.
//
// If scripts cannot call INFO, a call takes three round trips. Such a server, like Redis 6.2, also
// withholds grants after redis-cli --rdb, when the first replica connects, and an hour after the
// last one has left.
type identitySource int

const (
	inScript     identitySource = iota // they call INFO
	besideScript                       // the store calls INFO before and after each script, on its connection
	noIdentity                         // they do not, so only a server without data is recognized as new
)

// detectionParameter is the parameter of the URL for [Options.OptionalFailoverDetection].
const detectionParameter = "failover_detection"

var (
	// errNoIdentity is the error for a server whose restarts and failovers the store cannot detect.
	errNoIdentity = fmt.Errorf("%w: the server does not report master_replid with INFO, so a restart or a failover could give a lease to two clients; "+
		"to accept that, add %s=optional to the URL", ErrVersion, detectionParameter)
	errServerChanged = errors.New("the server has changed during the call, whose outcome is unknown")
)

// identityOf returns the fields of INFO that scripts need, or "" if they are missing.
func identityOf(info string) string {
	role, id := infoField(info, "role"), infoField(info, "master_replid")
	if role == "" || id == "" {
		return ""
	}
	return "role:" + role + " master_replid:" + id
}

// runScript runs the script of c. If replicas is above zero, it waits for that many.
func (s *Store) runScript(ctx context.Context, client *goredis.Client, c call, replicas int) (any, error) {
	keys := c.keys
	if keys == nil {
		keys = s.keys
	}
	switch {
	case s.identity == inScript:
		return c.script.run(ctx, client, replicas, keys, c.args)
	case s.identity == noIdentity, c.anyMaster: // a replica of a hosted service refuses writes by itself
		return c.script.informed.run(ctx, client, replicas, keys, append(c.args, "role:master"))
	}
	conn := client.Conn()
	defer conn.Close()
	info, err := conn.Info(ctx, "replication").Result()
	if err != nil {
		return nil, err
	}
	identity := identityOf(info)
	if identity == "" {
		return nil, errNoIdentity
	}
	answer, err := c.script.informed.run(ctx, conn, replicas, keys, append(c.args, identity))
	if err != nil && !errors.Is(err, goredis.Nil) {
		return nil, err
	}
	// A proxy can keep the connection open during a failover.
	if info, err = conn.Info(ctx, "replication").Result(); err != nil || identityOf(info) != identity {
		return nil, errServerChanged // not err, which could say that the call had no effect
	}
	return answer, nil
}

// info returns the output of INFO, or "" if the server refuses that command.
func (s *Store) info(ctx context.Context, sections ...string) (info string, err error) {
	err = s.router.do(ctx, false, func(n *node) (err error) {
		info, err = n.calls.Info(ctx, sections...).Result()
		if _, refused := errors.AsType[goredis.Error](err); refused && s.identity == noIdentity {
			return nil
		}
		return err
	})
	return info, s.wrapErr(err)
}
