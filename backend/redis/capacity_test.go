package redis

import (
	"slices"
	"testing"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

// addKeptKeys adds n notes that end at a time in seconds since 1970.
func (s *store) addKeptKeys(n int, end int64) {
	s.TB.Helper()
	const script = `for i = ARGV[3] + 0, ARGV[1] + 0 do
		local name = 'hooks:simba.key.' .. string.sub(redis.sha1hex(ARGV[2] .. i), 1, 24)
		redis.call('HSET', KEYS[1], name, '1 ' .. ARGV[2] .. ' done 1790000000000 web-1')
		redis.call('ZADD', KEYS[2], ARGV[2], name)
	end return 1`
	for first := 1; first <= n; first += backend.MaxBatch {
		s.admin("EVAL", script, 2, s.key("timed"), s.key("ends"), min(first+backend.MaxBatch-1, n), end*1_000_000, first)
	}
}

const longAgo, farAhead = 1_000_000_000, 4_000_000_000

// limitMemory sets maxmemory to a percentage of the memory in use.
func (s *store) limitMemory(percent int64) {
	s.TB.Helper()
	s.admin("CONFIG", "SET", "maxmemory", infoNumber(s.admin("INFO", "memory").(string), "used_memory")/100*percent)
}

func TestFullServerFreesItself(t *testing.T) {
	s := openGranting(t, startServer(t), newNamespace())
	session := s.OpenSession(waitLimit)
	s.addKeptKeys(100, farAhead)
	for name, call := range map[string]func(){
		"a new session":  func() { s.OpenSession(waitLimit) },
		"a renewal":      func() { s.MustRenew(session) },
		"an acquisition": func() { s.MustAcquire(session, "name") },
	} {
		t.Log(name)
		s.admin("CONFIG", "SET", "maxmemory", 0)
		s.addKeptKeys(5000, longAgo)
		s.limitMemory(85)
		call()
	}
	s.admin("CONFIG", "SET", "maxmemory", 1)
	_, err := s.Open(s.Ctx, waitLimit, "")
	expectError(t, err, "OOM", "raise maxmemory")
	if left := s.admin("HLEN", s.key("timed")); left != int64(100) {
		t.Errorf("%v notes are left, want the 100 that have not expired", left)
	}
}

func TestCacheIsNotFull(t *testing.T) {
	const cache = `for i = 1, ARGV[1] + 0 do redis.call('SET', 'page:' .. i, string.rep('x', 1000), 'EX', 3600) end return 1`
	for _, c := range []struct {
		name, policy string
		pages, kept  int
		want         backend.Status
	}{
		{"a cache", "volatile-lru", 10_000, 1000, backend.OK},
		{"a cache that never evicts", "noeviction", 10_000, 1000, backend.Warning},
		{"kept keys have displaced the cache", "volatile-lru", 200, 30_000, backend.Warning},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := startServer(t, "--maxmemory-policy", c.policy)
			s := openGranting(t, server, newNamespace())
			s.admin("EVAL", cache, 0, c.pages)
			s.addKeptKeys(c.kept, farAhead)
			s.limitMemory(103)
			s.WantFinding("memory", c.want)
			got := openStore(t, namespaceURL(server, s.namespace)).warnings()
			if slices.Contains(got, "capacity") != (c.want == backend.Warning) {
				t.Errorf("a new client gets the warnings %q", got)
			}
		})
	}
}

func TestClusterWarnsBeforeItCannotMoveTheNamespace(t *testing.T) {
	const limit = 2 << 20
	server := startServer(t, "--cluster-enabled", "yes", "--proto-max-bulk-len", "2mb")
	admin := rawClient(t, server)
	if err := admin.ClusterAddSlotsRange(t.Context(), 0, 16383).Err(); err != nil {
		t.Fatal(err)
	}
	drivertest.Eventually(t, "the cluster works", func() bool {
		return infoField(admin.ClusterInfo(t.Context()).Val(), "cluster_state") == "ok"
	})
	s := openGranting(t, server, newNamespace())
	s.addKeptKeys(8000, farAhead)
	s.WantFinding("resharding", backend.OK)
	s.addKeptKeys(8000, farAhead+1)
	s.WantFinding("resharding", backend.Warning)
	if got := openStore(t, namespaceURL(server, s.namespace)).warnings(); !slices.Contains(got, "capacity") {
		t.Errorf("a new client gets the warnings %q", got)
	}
	for _, key := range []string{"timed", "ends"} {
		if size := len(admin.Dump(t.Context(), s.key(key)).Val()); size == 0 || size > limit*2/3 {
			t.Errorf("at the warning, the key %s has %d bytes of at most %d", key, size, limit)
		}
	}
}
