package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend/internal/pemfile"
)

// redialer starts a new pool of connections after a request has timed out. Otherwise each idle
// connection to a silent server would cost one renewal. The old pool closes them after a while.
type redialer struct {
	pool   atomic.Pointer[awshttp.BuildableClient]
	caFile string // is read again when a certificate is not trusted; may be empty
}

// withRedial wraps the HTTP client of the AWS library. It returns any other client unchanged.
func withRedial(client s3.HTTPClient, caFile string) s3.HTTPClient {
	pool, ok := client.(*awshttp.BuildableClient)
	if !ok {
		return client
	}
	r := &redialer{caFile: caFile}
	r.pool.Store(pool.WithTransportOptions(func(t *http.Transport) { // a batch would otherwise connect again for most requests
		t.MaxIdleConnsPerHost = max(t.MaxIdleConnsPerHost, maxParallel)
		if t.MaxIdleConns > 0 {
			t.MaxIdleConns = max(t.MaxIdleConns, maxParallel)
		}
	}))
	return r
}

// Do implements [s3.HTTPClient].
func (r *redialer) Do(request *http.Request) (*http.Response, error) {
	pool := r.pool.Load()
	response, err := pool.Do(request)
	if err != nil && errors.Is(request.Context().Err(), context.DeadlineExceeded) {
		r.pool.CompareAndSwap(pool, pool.WithTransportOptions()) // a copy without connections
	}
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted && r.caFile != "" {
		roots, fileErr := pemfile.CAs(r.caFile)
		if fileErr != nil {
			return response, fmt.Errorf("%w; the earlier CAs stay in use: %v", err, fileErr)
		}
		r.pool.CompareAndSwap(pool, pool.WithTransportOptions(trust(roots)))
	}
	return response, err
}
