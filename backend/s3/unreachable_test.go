package s3

import (
	"io"
	"net"
	"net/http"
	"syscall"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/simba-go/simba/backend/internal/drivertest"
)

func TestRestartsCountAsUnreachable(t *testing.T) {
	// failure returns an error as the SDK does after its last attempt. Status 0 means no answer.
	failure := func(status int, cause error) error {
		response := &smithyhttp.Response{Response: &http.Response{StatusCode: status}}
		last := &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{Response: response, Err: cause}}
		return &smithy.OperationError{OperationName: "PutObject", Err: &retry.MaxAttemptsError{Attempt: 3, Err: last}}
	}
	server := func(status int, code string) error { return failure(status, &smithy.GenericAPIError{Code: code}) }
	drivertest.ErrorTable{
		Restarts: []error{
			server(503, "XMinioServerNotInitialized"),
			server(503, "SlowDownWrite"), // MinIO has no quorum
			server(503, "ServiceUnavailable"),
			server(500, "InternalError"), // of a gateway whose storage restarts
			server(502, "BadGateway"),    // of a load balancer
			failure(0, &smithyhttp.RequestSendError{Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}}),
			failure(0, &smithyhttp.RequestSendError{Err: io.EOF}),
		},
		Refusals: []error{
			server(403, "AccessDenied"),
			server(400, "ExpiredToken"),
			server(404, "NoSuchBucket"),
			server(412, "PreconditionFailed"),
			server(501, "NotImplemented"),
			server(507, "XMinioStorageFull"),
		},
	}.Check(t, explainWrite)
}
