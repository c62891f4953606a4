package etcd

import (
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	drivertest.ErrorTable{
		Restarts: []error{
			rpctypes.ErrGRPCStopped,
			rpctypes.ErrGRPCNoLeader,
			rpctypes.ErrGRPCLeaderChanged,
			rpctypes.ErrGRPCTimeout,
			rpctypes.ErrGRPCTimeoutDueToLeaderFail,
			rpctypes.ErrGRPCTimeoutDueToConnectionLost,
			rpctypes.ErrGRPCTimeoutWaitAppliedIndex,
			status.Error(codes.Unavailable, "error reading from server: EOF"),
			status.Error(codes.Unknown, "raft proposal dropped"),
		},
		Refusals: []error{
			rpctypes.ErrGRPCPermissionDenied,
			rpctypes.ErrGRPCAuthFailed,
			rpctypes.ErrGRPCNoSpace,
			rpctypes.ErrGRPCRequestTooLarge,
			rpctypes.ErrGRPCTooManyOps,
			status.Error(codes.Unknown, "an unknown error"),
		},
	}.Check(t, func(err error) error { return explain(rpctypes.Error(err)) })
}
