package s3

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/simba-go/simba/backend/cas"
)

// ensureChecked runs check, unless the server has passed it. No record is written before that.
func (b *bucket) ensureChecked(ctx context.Context) error {
	if b.checked.Load() {
		return nil
	}
	select {
	case b.checking <- struct{}{}:
		defer func() { <-b.checking }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if b.checked.Load() {
		return nil
	}
	err := b.check(ctx)
	b.checked.Store(err == nil)
	b.full.Store(errors.Is(err, cas.ErrFull))
	return err
}

// otherETag is the ETag of no object.
const otherETag = `"00000000000000000000000000000000"`

// check returns an error if the server ignores the conditions of writes, as some servers do: two clients could then own the same lease. It
// tries them on an object that no other client uses, and finds out whether the server also has conditions for deletions.
//
// Other servers check conditions in a separate step, or let If-Match create an object.
func (b *bucket) check(ctx context.Context) error {
	key := "check/" + rand.Text()
	defer b.remove(ctx, key, nil)
	for _, step := range []func(context.Context, string) error{b.checkCreation, b.checkUpdate, b.checkDeletion, b.checkAtomic} {
		if err := step(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// checkCreation creates the object.
func (b *bucket) checkCreation(ctx context.Context, key string) error {
	switch done, err := b.tryWrite(ctx, key, ""); {
	case errorCode(err) == "NotImplemented", err == nil && !done:
		return fmt.Errorf("%w: the server does not create an object with the condition If-None-Match", ErrURL)
	case err != nil:
		return err
	}
	return b.checkRefused(ctx, key, "", "If-None-Match")
}

// checkUpdate finds the form in which the server accepts an ETag. Some versions of Ceph refuse the
// quotes that they send.
func (b *bucket) checkUpdate(ctx context.Context, key string) error {
	e, err := b.read(ctx, key)
	if err != nil {
		return err
	}
	for _, b.unquoted = range []bool{false, true} {
		if done, err := b.tryWrite(ctx, key, e.Version); err != nil {
			return err
		} else if done {
			return b.checkRefused(ctx, key, e.Version, "If-Match")
		}
	}
	return fmt.Errorf("%w: the server refuses If-Match with the current ETag, with and without quotes, so it cannot keep leases; upgrade it", ErrURL)
}

// checkDeletion deletes the object, and sets deletesIfMatch.
func (b *bucket) checkDeletion(ctx context.Context, key string) error {
	e, err := b.read(ctx, key)
	if err != nil {
		return err
	}
	b.deletesIfMatch = false
	if err = b.remove(ctx, key, aws.String(otherETag)); errors.Is(err, cas.ErrChanged) {
		err = b.remove(ctx, key, &e.Version)
		b.deletesIfMatch = err == nil
	}
	if errors.Is(err, cas.ErrChanged) || errorCode(err) == "NotImplemented" {
		err = b.remove(ctx, key, nil)
	}
	if err != nil && !errors.Is(err, cas.ErrChanged) {
		return err
	}
	return b.checkRefused(ctx, key, e.Version, "If-Match for an object that does not exist")
}

// uniqueValue returns a value whose ETag differs from all others.
func uniqueValue() []byte { return fmt.Appendf(nil, `{"check":%q}`, rand.Text()) }

// tryWrite reports whether the server carries out a write with this ETag.
func (b *bucket) tryWrite(ctx context.Context, key, etag string) (bool, error) {
	value := uniqueValue()
	if _, err := b.write(ctx, key, value, etag); !errors.Is(err, cas.ErrChanged) {
		return err == nil, err
	}
	e, err := b.read(ctx, key) // the client may have sent the request twice
	return bytes.Equal(e.Value, value), err
}

// checkRefused returns an error unless the server refuses a write whose condition is false.
func (b *bucket) checkRefused(ctx context.Context, key, etag, condition string) error {
	_, err := b.write(ctx, key, []byte("{}"), etag)
	if err == nil {
		return fmt.Errorf("%w: the server ignores the condition %s of a write, so it cannot keep leases", ErrURL, condition)
	}
	if errors.Is(err, cas.ErrChanged) {
		return nil
	}
	return err
}
