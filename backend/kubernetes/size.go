package kubernetes

import (
	"context"
	"fmt"
	neturl "net/url"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
)

var _ cas.Sizer = (*records)(nil)

// manyObjects is the number of Lease objects in a namespace from which clients warn. The API server
// keeps them all in memory, and goes through them for each list.
const manyObjects = 5000

// Size implements [cas.Sizer]. It counts all Lease objects of the namespace, because the server
// does not count those that a label selects.
func (r *records) Size(ctx context.Context) (cas.Size, error) {
	var page leaseList
	if err := r.api.call(ctx, "list", "", neturl.Values{"limit": {"1"}}, nil, &page); err != nil {
		return cas.Size{}, err
	}
	size := cas.Size{Records: len(page.Items) + page.Metadata.RemainingItemCount}
	if page.Metadata.Continue != "" && page.Metadata.RemainingItemCount == 0 {
		size.Records = -1
	}
	if size.Records >= manyObjects {
		size.Warning = fmt.Sprintf("the namespace %s has %d Lease objects, and each note is one: many more slow down the API server of the "+
			"whole cluster; keep fewer keys or keep them for a shorter time, or use a different store", r.api.namespace, size.Records)
	}
	return size, nil
}

// BatchLimits implements [backend.BatchLimiter]. A small API server answers only some hundred
// requests a second, and a name for which several clients contend needs about six.
func (r *records) BatchLimits() backend.BatchLimits {
	return backend.BatchLimits{Candidates: 16, Releases: 128, Notes: 32}
}
