package etcd

import (
	"math/rand/v2"
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
)

// oneMemberPolicy is the name under which gRPC knows oneMember.
const oneMemberPolicy = "simba_etcd_one_member"

func init() { balancer.Register(oneMember{}) }

// useOneMember replaces the library's policy, which is round robin.
var useOneMember = []grpc.DialOption{
	grpc.WithDisableServiceConfig(), grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy":"` + oneMemberPolicy + `"}`),
}

// oneMember is a policy of gRPC that connects to all members, and sends all requests to one of them until it fails to answer.
//
// The connection to a silent member stays open for more than ten seconds. If the members took turns, a call that needs as many
// requests in a row as there are members would fail for all that time.
type oneMember struct{}

// Name implements [balancer.Builder].
func (oneMember) Name() string { return oneMemberPolicy }

// Build implements [balancer.Builder].
func (oneMember) Build(conn balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	return byAddress{base.NewBalancerBuilder(oneMemberPolicy, new(memberQueue), base.Config{}).Build(conn, options)}
}

// byAddress gives a balancer of package base the addresses of the library's endpoints.
type byAddress struct{ balancer.Balancer }

// UpdateClientConnState implements [balancer.Balancer].
func (b byAddress) UpdateClientConnState(state balancer.ClientConnState) error {
	resolved := &state.ResolverState
	resolved.Addresses = nil
	for _, i := range rand.Perm(len(resolved.Endpoints)) { // so that processes choose different members
		resolved.Addresses = append(resolved.Addresses, resolved.Endpoints[i].Addresses...)
	}
	return b.Balancer.UpdateClientConnState(state)
}

// memberQueue has the members that are connected. The first one gets the requests.
type memberQueue struct {
	mu      sync.Mutex
	members []balancer.SubConn
}

// Build implements [base.PickerBuilder]. Members keep their places, and new ones come last.
func (q *memberQueue) Build(info base.PickerBuildInfo) balancer.Picker {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.members = slices.DeleteFunc(q.members, func(member balancer.SubConn) bool {
		_, connected := info.ReadySCs[member]
		return !connected
	})
	for member := range info.ReadySCs {
		if !slices.Contains(q.members, member) {
			q.members = append(q.members, member)
		}
	}
	return q
}

// Pick implements [balancer.Picker].
func (q *memberQueue) Pick(balancer.PickInfo) (balancer.PickResult, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.members) == 0 {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	member := q.members[0]
	return balancer.PickResult{SubConn: member, Done: func(done balancer.DoneInfo) {
		if unanswered(done.Err) {
			q.moveToEnd(member)
		}
	}}, nil
}

func (q *memberQueue) moveToEnd(member balancer.SubConn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(q.members, member); i >= 0 {
		q.members = append(slices.Delete(q.members, i, i+1), member)
	}
}
