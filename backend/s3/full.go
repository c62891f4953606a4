package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

const quotaAdvice = "raise the quota, remove other data, or keep keys for a shorter time"

var (
	errFull = backend.NewError(cas.ErrFull, "the bucket or its server is full; "+quotaAdvice)
	// SeaweedFS has no separate error for a quota. The outcome of such a write stays unknown.
	errPerhapsFull = backend.NewError(cas.ErrFull,
		"SeaweedFS has failed, or the bucket is over its quota (see s3.bucket.list in weed shell)")
	errUnconditional = errors.New("the server may ignore If-Match in deletions, so the client cannot remove " +
		"expired keys from a full bucket; raise the quota")
)

// fullCause returns errFull or errPerhapsFull for the error of a write that lacked space, or nil.
func fullCause(err error) error {
	response, ok := errors.AsType[*awshttp.ResponseError](err)
	if !ok {
		return nil
	}
	switch code := errorCode(err); {
	case code == "QuotaExceeded", // Ceph, with the status 403
		code == "XMinioAdminBucketQuotaExceeded",
		response.HTTPStatusCode() == http.StatusInsufficientStorage:
		return errFull
	case code == "InternalError" && strings.HasPrefix(response.Response.Header.Get("Server"), "SeaweedFS"):
		return errPerhapsFull
	}
	return nil
}

// explainWrite is explain for a write that needs space.
func explainWrite(err error) error {
	if cause := fullCause(err); cause != nil {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return explain(err)
}

// quickWhenFull shortens the SDK's back-off for a full bucket. Otherwise a call would time out
// before it has the error that starts a sweep.
type quickWhenFull struct{ aws.RetryerV2 }

func (r quickWhenFull) RetryDelay(attempt int, err error) (time.Duration, error) {
	if fullCause(err) != nil {
		return time.Duration(attempt) * 100 * time.Millisecond, nil
	}
	return r.RetryerV2.RetryDelay(attempt, err)
}

// deleteUnchecked is Delete on a bucket that is too full for check. It never deletes without a
// condition, which could remove a job record that was written since the caller has read it.
//
// So it deletes only if the server answers 412 to a conditional deletion of a missing object.
func (b *bucket) deleteUnchecked(ctx context.Context, key, version string) error {
	remove := func(key, etag string) error { // b.remove reads a field that check may be writing
		_, err := b.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.name, Key: b.object(key), IfMatch: &etag})
		return err
	}
	if !b.deletesWhenFull.Load() {
		switch err := remove("check/"+rand.Text(), otherETag); errorCode(err) {
		case "PreconditionFailed":
			b.deletesWhenFull.Store(true)
		case "NoSuchKey", "NotImplemented":
			return errUnconditional
		default:
			return cmp.Or(explainDenial(err), errUnconditional)
		}
	}
	err := explain(remove(key, version))
	if errors.Is(err, cas.ErrChanged) { // see checkUpdate
		err = explain(remove(key, strings.Trim(version, `"`)))
	}
	return err
}
