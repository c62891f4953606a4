package redis

import (
	"context"
	"maps"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/simba-go/simba/backend/internal/withholding"
)

// takeover is the result of describe_loss in loss.lua.
type takeover struct {
	state     int64
	sinceLoss time.Duration
	longest   time.Duration // the lease for which grants are withheld, or 0
	label     string        // of its session
}

// The states of a takeover.
const (
	serverGrants   = 0
	serverIsEmpty  = 1 // it withholds grants, and knows of no earlier server
	serverInherits = 2 // it withholds grants, and has data of an earlier server
)

func (r *replyReader) takeover(v any) takeover {
	fields := r.fields(v, 4)
	if fields == nil {
		return takeover{}
	}
	return takeover{r.number(fields[0]), r.duration(fields[1]), r.duration(fields[2]), r.text(fields[3])}
}

const lossText = "the Redis server was restarted, replaced or emptied, and may have lost job records: " +
	"completed keys can run again, and checkpoints can go back; simba doctor says what survives"

// reportLoss returns the last loss. It warns the client of a session with this lease duration while
// the server withholds grants, so each session that outlasts a loss is warned.
func (s *Store) reportLoss(ctx context.Context, t takeover, lease time.Duration) withholding.Loss {
	loss := withholding.Loss{Since: t.sinceLoss, Text: lossText}
	switch t.state {
	case serverGrants:
		s.server.granted.Store(true)
		return loss
	case serverIsEmpty:
		if !s.server.granted.Load() { // the namespace may be new
			return withholding.Loss{}
		}
	case serverInherits:
		s.server.expire() // this server may have different settings, such as preloadFile
	}
	loss.Report(ctx)
	if t.longest > lease {
		withholding.ReportLongWait(ctx, t.label, t.longest)
	}
	return loss
}

// AwaitBrokenConnection implements backend.ConnectionWatcher.
func (s *Store) AwaitBrokenConnection(ctx context.Context) error { return s.router.hangups.Await(ctx) }

// preloadFile is the setting with which Redis 8.10 loads a backup at its start.
const preloadFile = "preload-file"

// readSyncSettings returns the settings of the append-only file and preloadFile, or none: hosted
// servers refuse CONFIG.
func (s *Store) readSyncSettings(ctx context.Context) (config map[string]string) {
	if s.server.hidesConfig.Load() {
		return nil
	}
	s.router.do(ctx, false, func(n *node) error {
		pipe := n.calls.Pipeline() // Redis 6.2 takes one pattern in each call
		syncing, preload := pipe.ConfigGet(ctx, "*appendfsync*"), pipe.ConfigGet(ctx, preloadFile)
		_, err := pipe.Exec(ctx)
		if err == nil {
			config = syncing.Val()
			maps.Copy(config, preload.Val())
		} else if goredis.HasErrorPrefix(err, "NOPERM") {
			s.server.hidesConfig.Store(true)
		}
		return nil
	})
	return config
}

// recordPreload makes the last start of the server count as a loss, even if a script has already
// taken it for a harmless restart. Scripts cannot read preloadFile, and the backup becomes the
// append-only file without a rewrite. After an error, the next review tries again.
func (s *Store) recordPreload(ctx context.Context) {
	s.router.do(ctx, false, func(n *node) error { return n.calls.HDel(ctx, s.key("meta"), "synced", "kept").Err() })
}
