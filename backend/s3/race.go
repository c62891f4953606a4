package s3

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

const (
	// racers is the number of writes that race sends at the same time.
	racers = 8
	// raceGrace is how long a race goes on at least after its first winner.
	raceGrace = 200 * time.Millisecond
	// staleCheck is the age from which the object of a check is no longer in use.
	staleCheck = 10 * time.Minute
)

// checkAtomic lets writes race to create the object, and then to replace it. A server that checks
// a condition and writes in two steps lets several of them win.
func (b *bucket) checkAtomic(ctx context.Context, key string) error {
	created, abandoned := b.race(ctx, key, "")
	winners := created
	if len(created) <= 1 {
		winners, _ = b.race(ctx, key, cmp.Or(created...))
	}
	if len(created)+len(winners) == 0 && ctx.Err() == nil {
		return fmt.Errorf("all %d concurrent writes failed twice, so it is unknown whether the server checks conditions atomically; try again", racers)
	}
	if len(winners) > 1 {
		return fmt.Errorf("%w: the server does not check conditions atomically: it accepted %d of %d concurrent writes with the same condition, "+
			"so two processes could own a lease; upgrade the server, or use a different store", ErrURL, len(winners), racers)
	}
	if abandoned {
		b.removeStaleChecks(ctx)
	}
	return ctx.Err()
}

// race sends writes with the same condition, and returns the new ETags of those that succeed. It
// abandons writes that take much longer than the first winner: they wait for a lock of the server,
// which costs a second each on SeaweedFS.
func (b *bucket) race(ctx context.Context, key, etag string) (winners []string, abandoned bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began, results := time.Now(), make(chan string)
	for range racers {
		go func() {
			// Any error loses the race: servers also answer 409, 429 or 503 to concurrent writes.
			written, _ := b.write(ctx, key, uniqueValue(), etag, func(o *s3.Options) { o.Retryer = aws.NopRetryer{} })
			results <- written
		}()
	}
	for range racers {
		if written := <-results; written != "" {
			winners = append(winners, written)
			timer := time.AfterFunc(max(time.Since(began), raceGrace), cancel)
			defer timer.Stop()
		}
	}
	return winners, ctx.Err() != nil
}

// removeStaleChecks removes some objects that abandoned writes have created after their checks had
// ended. If it fails, a later check does that.
func (b *bucket) removeStaleChecks(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	page, err := b.client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: aws.String(b.prefix + "check/")})
	if err != nil {
		return
	}
	now, _ := middleware.GetServerTime(page.ResultMetadata)
	for _, o := range page.Contents {
		key := strings.TrimPrefix(aws.ToString(o.Key), b.prefix)
		if checkObject.MatchString(key) && o.LastModified != nil && now.Sub(*o.LastModified) > staleCheck {
			_ = b.remove(ctx, strings.TrimSuffix(key, suffix), nil)
		}
	}
}

// checkObject matches only the objects of checks: a different store may have the prefix PREFIX/check.
var checkObject = regexp.MustCompile(`^check/[A-Z2-7]{26,}\.json$`)
