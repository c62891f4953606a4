package kubernetes

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	neturl "net/url"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/simba-go/simba/backend/cas"
)

// The names of the label and the annotations of each object.
const (
	kindLabel       = "simba-go.github.io/kind" // the part of the key before the slash: session, lease, note and others
	keyAnnotation   = "simba-go.github.io/key"
	valueAnnotation = "simba-go.github.io/value"
)

// records implements [cas.KV]. Each record is a Lease object.
//
// The version of a record is the resourceVersion of the object, and its uid. Without the uid, an update of a Lease that was deleted would
// create it again, and so revive a session that has ended.
type records struct {
	api *api

	mu     sync.Mutex
	labels map[string]string // session id -> label, to show the owners of leases
}

var (
	_ cas.KV       = (*records)(nil)
	_ cas.Pager    = (*records)(nil)
	_ cas.Notifier = (*records)(nil)
)

var validName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)

// objectName returns the name of the object of a key. Names of objects have no upper-case letters, for example: a key with such characters
// is replaced by its hash.
func objectName(key string) string {
	kind, rest, _ := strings.Cut(key, "/")
	if validName.MatchString(rest) {
		return "simba." + kind + "." + rest
	}
	return fmt.Sprintf("simba.%s-hash.%x", kind, sha256.Sum256([]byte(key)))
}

// isSession reports whether an object is the record of a session.
func isSession(name string) bool { return strings.HasPrefix(name, "simba.session") }

// isSessionRecord is isSession for the body of a request. A request to create an object has no name.
func isSessionRecord(body any) bool {
	l, ok := body.(lease)
	return ok && isSession(l.Metadata.Name)
}

func version(m metadata) string { return m.ResourceVersion + "/" + m.UID }

func entry(l lease) cas.Entry {
	return cas.Entry{Key: l.Metadata.Annotations[keyAnnotation], Value: []byte(l.Metadata.Annotations[valueAnnotation]), Version: version(l.Metadata)}
}

// Get implements [cas.KV]. Without a resourceVersion in the request, the server returns the latest state.
func (r *records) Get(ctx context.Context, key string) (cas.Entry, error) {
	var l lease
	err := r.api.call(ctx, "get", objectName(key), nil, nil, &l)
	if isMissing(err) {
		return cas.Entry{Key: key}, nil
	}
	if err != nil {
		return cas.Entry{}, err
	}
	e := entry(l)
	if e.Key != key {
		return cas.Entry{}, fmt.Errorf("the Lease %s is not a record of simba, or its annotations were changed; delete it", l.Metadata.Name)
	}
	r.describe(key, e.Value)
	return e, nil
}

// Put implements [cas.KV].
func (r *records) Put(ctx context.Context, key string, value []byte, old string) (string, error) {
	kind, _, _ := strings.Cut(key, "/")
	l := lease{
		APIVersion: "coordination.k8s.io/v1", Kind: "Lease",
		Metadata: metadata{
			Name: objectName(key), Labels: map[string]string{kindLabel: kind},
			Annotations: map[string]string{keyAnnotation: key, valueAnnotation: string(value)},
		},
		Spec: r.describe(key, value),
	}
	verb, name, refused := "create", "", "AlreadyExists"
	if old != "" {
		verb, name, refused = "update", l.Metadata.Name, "Conflict"
		l.Metadata.ResourceVersion, l.Metadata.UID, _ = strings.Cut(old, "/")
	}
	var written lease
	err := r.api.call(ctx, verb, name, nil, l, &written)
	// An object with a finalizer is marked before it is deleted, and an update without the finalizer then deletes it.
	if hasReason(err, refused) || isMissing(err) || err == nil && written.Metadata.DeletionTimestamp != "" {
		return "", cas.ErrChanged
	}
	return version(written.Metadata), err
}

// Delete implements [cas.KV].
func (r *records) Delete(ctx context.Context, key, old string) error {
	options := deleteOptions{APIVersion: "v1", Kind: "DeleteOptions"}
	options.Preconditions.ResourceVersion, options.Preconditions.UID, _ = strings.Cut(old, "/")
	var answer struct{}
	err := r.api.call(ctx, "delete", objectName(key), nil, options, &answer)
	if hasReason(err, "Conflict") || isMissing(err) {
		return cas.ErrChanged
	}
	return err
}

// pageSize is the number of objects in one answer to a list.
const pageSize = 500

// List implements [cas.KV].
func (r *records) List(ctx context.Context, prefix string) ([]cas.Entry, error) {
	entries, err := r.list(ctx, prefix, pageSize)
	if hasReason(err, "Expired") { // the server has forgotten the state of which it sent the first pages
		entries, err = r.list(ctx, prefix, 0)
	}
	return entries, err
}

// list reads pages with up to limit objects, or all at once if limit is 0.
func (r *records) list(ctx context.Context, prefix string, limit int) (entries []cas.Entry, err error) {
	for cursor := ""; ; {
		page, next, err := r.page(ctx, prefix, cursor, limit)
		if err != nil {
			return nil, err
		}
		if entries, cursor = append(entries, page...), next; cursor == "" {
			return entries, nil
		}
	}
}

// ListPage implements [cas.Pager]. The pages need not show the same state.
func (r *records) ListPage(ctx context.Context, prefix, cursor string, limit int) ([]cas.Entry, string, error) {
	entries, next, err := r.page(ctx, prefix, cursor, limit)
	if e, ok := errors.AsType[*statusError](err); ok && e.Reason == "Expired" {
		return r.page(ctx, prefix, e.Metadata.Continue, limit) // without a cursor, it begins again
	}
	return entries, next, err
}

func (r *records) page(ctx context.Context, prefix, cursor string, limit int) (entries []cas.Entry, next string, err error) {
	query := selectKind(prefix)
	query.Set("limit", strconv.Itoa(limit))
	if cursor != "" {
		query.Set("continue", cursor)
	}
	var page leaseList
	if err := r.api.call(ctx, "list", "", query, nil, &page); err != nil {
		return nil, "", err
	}
	for _, l := range page.Items {
		if e := entry(l); strings.HasPrefix(e.Key, prefix) {
			entries = append(entries, e)
		}
	}
	return entries, page.Metadata.Continue, nil
}

// selectKind returns the parameters that select the objects of a prefix.
func selectKind(prefix string) neturl.Values {
	kind, _, _ := strings.Cut(prefix, "/")
	return neturl.Values{"labelSelector": {kindLabel + "=" + kind}}
}

// watchTime is how long one request to watch lasts, and minWatchTime how long it lasts if there is no fault.
const watchTime, minWatchTime = 5 * time.Minute, time.Second

// Watch implements [cas.Notifier]. Servers end each request after some minutes. Watch then begins again.
func (r *records) Watch(ctx context.Context, prefix string, changed func(cas.Entry)) error {
	for {
		began := time.Now()
		err := r.watch(ctx, prefix, changed)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(began) < minWatchTime {
			return err
		}
	}
}

// watch reports changes until the request ends, and returns why.
func (r *records) watch(ctx context.Context, prefix string, changed func(cas.Entry)) error {
	ctx, cancel := context.WithTimeout(ctx, watchTime+10*time.Second) // if the server is cut off, the connection does not end
	defer cancel()
	query := selectKind(prefix)
	query.Set("limit", "1")
	var page leaseList // only for the version of the list
	if err := r.api.call(ctx, "list", "", query, nil, &page); err != nil {
		return err
	}
	query.Del("limit")
	query.Set("watch", "true")
	query.Set("resourceVersion", page.Metadata.ResourceVersion)
	query.Set("timeoutSeconds", strconv.Itoa(int(watchTime.Seconds())))
	response, err := r.api.send(ctx, "watch", "", query, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	changed(cas.Entry{})
	for events := json.NewDecoder(response.Body); ; {
		var event struct {
			Type   string          `json:"type"`
			Object json.RawMessage `json:"object"`
		}
		if err := events.Decode(&event); err != nil {
			return fmt.Errorf("the watch has ended: %w", err)
		}
		switch event.Type {
		case "ADDED", "MODIFIED":
			var l lease
			if err := json.Unmarshal(event.Object, &l); err != nil {
				return err
			}
			if e := entry(l); strings.HasPrefix(e.Key, prefix) {
				changed(e)
			}
		case "ERROR":
			return errors.New("the watch has ended: " + string(event.Object))
		}
	}
}

// maxLabels limits the number of labels. When there are more, all are forgotten, and leases show the ids of sessions.
const maxLabels = 4096

// describe returns the fields of an object that people and other tools read. Simba ignores them.
func (r *records) describe(key string, value []byte) (s spec) {
	var record struct {
		Label   string        `json:"label"`    // of a session
		Lease   time.Duration `json:"lease_ns"` // of a session
		Session string        `json:"session"`  // the owner of a lease
	}
	if json.Unmarshal(value, &record) != nil {
		return spec{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if id, ok := strings.CutPrefix(key, "session/"); ok && record.Lease > 0 {
		if len(r.labels) >= maxLabels {
			clear(r.labels)
		}
		r.labels[id] = record.Label
		return spec{
			HolderIdentity:       record.Label,
			LeaseDurationSeconds: int32(min(max(record.Lease/time.Second, 1), math.MaxInt32)),
			RenewTime:            time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"),
		}
	}
	if label := r.labels[record.Session]; label != "" {
		return spec{HolderIdentity: label}
	}
	return spec{HolderIdentity: record.Session}
}
