package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	neturl "net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/fanout"
)

// api is a client for the Lease objects of one namespace.
type api struct {
	client    *http.Client
	login     *neturl.Userinfo // for a proxy before the server; may be nil
	namespace string
	leases    *neturl.URL
	timedOut  atomic.Bool    // the last request had no answer in time
	answers   atomic.Uint64  // counts those of the server
	window    *fanout.Window // of the calls that are not for sessions
}

// callWindow lets a burst begin with few requests. Each further request in flight needs a TLS handshake,
// and on a slow link the renewal would wait behind all of them.
var callWindow = fanout.WindowConfig{
	Least: 32, Most: 1024, MaxTime: time.Minute, MaxDelay: 125 * time.Millisecond,
	Adapts: true, Outliers: 16,
}

// lease is a Lease object, with the fields that this package uses.
type lease struct {
	APIVersion string   `json:"apiVersion,omitempty"`
	Kind       string   `json:"kind,omitempty"`
	Metadata   metadata `json:"metadata"`
	Spec       spec     `json:"spec"`
}

type metadata struct {
	Name              string            `json:"name"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
}

type spec struct {
	HolderIdentity       string `json:"holderIdentity,omitempty"`
	LeaseDurationSeconds int32  `json:"leaseDurationSeconds,omitempty"`
	RenewTime            string `json:"renewTime,omitempty"`
}

// leaseList is a page of a list.
type leaseList struct {
	Metadata struct {
		ResourceVersion    string `json:"resourceVersion"`
		Continue           string `json:"continue"`
		RemainingItemCount int    `json:"remainingItemCount"` // only without a selector
	} `json:"metadata"`
	Items []lease `json:"items"`
}

// deleteOptions is the body of a request to delete an object.
type deleteOptions struct {
	APIVersion    string        `json:"apiVersion"`
	Kind          string        `json:"kind"`
	Preconditions preconditions `json:"preconditions"`
}

type preconditions struct {
	UID             string `json:"uid"`
	ResourceVersion string `json:"resourceVersion"`
}

// status is the answer to a request that failed.
type status struct {
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Code    int    `json:"code"`
	Details struct {
		Name string `json:"name"`
	} `json:"details"`
	Metadata struct {
		Continue string `json:"continue"` // of a list that has expired: it goes on in the latest state
	} `json:"metadata"`
}

// statusError says that the server has refused a request.
type statusError struct {
	status
	verb, name string // of the request
	date       string // the header of the answer
	advice     string
}

// Error says which request failed, why, and what to do.
func (e *statusError) Error() string {
	text := fmt.Sprintf("%s leases %s: the API server answers %d %.100s: %.1000s", e.verb, e.name, e.Code, e.Reason, e.Message)
	if e.advice != "" {
		text += "; " + e.advice
	}
	return text
}

// Is makes a refusal of the credentials or of the verb match [backend.ErrPermission]. A refusal
// because of a ResourceQuota also matches [cas.ErrFull], and the answer of a server that restarts
// [backend.ErrUnreachable].
func (e *statusError) Is(target error) bool {
	if target == backend.ErrUnreachable {
		return e.isRestart()
	}
	if target == cas.ErrFull {
		return e.exceedsQuota()
	}
	return target == backend.ErrPermission && (e.Code == http.StatusUnauthorized || e.Code == http.StatusForbidden)
}

func (e *statusError) exceedsQuota() bool {
	return e.Code == http.StatusForbidden && strings.Contains(e.Message, "exceeded quota")
}

// hasReason returns whether the server refused a request for this reason.
func hasReason(err error, reason string) bool {
	var e *statusError
	return errors.As(err, &e) && e.Reason == reason
}

// isMissing returns whether the server says that the object of a request does not exist. A server without this API, or another server at its
// address, answers 404 too, but does not name the object.
func isMissing(err error) bool {
	var e *statusError
	return errors.As(err, &e) && e.Reason == "NotFound" && e.name != "" && e.Details.Name == e.name
}

// methods are the HTTP methods of the verbs that roles name.
var methods = map[string]string{"get": "GET", "list": "GET", "watch": "GET", "create": "POST", "update": "PUT", "delete": "DELETE"}

// call sends a request and decodes the answer. The name is empty for the verbs create, list and watch.
func (a *api) call(ctx context.Context, verb, name string, query neturl.Values, body, answer any) error {
	exchange := func() error {
		response, err := a.send(ctx, verb, name, query, body)
		if err != nil {
			return err
		}
		return decodeAnswer(response, answer)
	}
	if isSession(name) || isSessionRecord(body) {
		return exchange()
	}
	var refusal error // it is an answer too, whose time the window needs
	err := a.window.Do(ctx, func() error {
		err := exchange()
		if _, ok := err.(*statusError); ok {
			refusal = err
			return nil
		}
		return err
	})
	return cmp.Or(err, refusal)
}

// maxAnswer limits the size of an answer in bytes. It is enough for a list of 200,000 leases.
const maxAnswer = 256 << 20

func decodeAnswer(response *http.Response, answer any) error {
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

// send sends a request. If the server throttles the client, send waits as long as the server says, and sends the request again.
func (a *api) send(ctx context.Context, verb, name string, query neturl.Values, body any) (*http.Response, error) {
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	url := a.leases.JoinPath(name)
	url.RawQuery = query.Encode()
	for {
		request, err := http.NewRequestWithContext(ctx, methods[verb], url.String(), bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		if a.login != nil {
			password, _ := a.login.Password()
			request.SetBasicAuth(a.login.Username(), password)
		}
		request.Header.Set("User-Agent", "simba")
		request.Header.Set("Accept", "application/json")
		request.Header.Set("Content-Type", "application/json")
		request.Header["Idempotency-Key"] = nil // is not sent: net/http sends the request again if an idle connection was broken
		// A client of the caller may speak HTTP/2, and a watch keeps its only connection busy.
		// Close retires that connection, which may lead to a silent server.
		request.Close = a.timedOut.Swap(false)
		answers := a.answers.Load()
		response, err := a.client.Do(request)
		if err != nil && ctx.Err() != nil && a.answers.Load() != answers && !isSession(name) {
			return nil, err // the server is only slow, and new connections would make it slower
		}
		if err != nil {
			if errors.Is(ctx.Err(), context.DeadlineExceeded) && !request.Close {
				a.timedOut.Store(true)
			}
			a.client.CloseIdleConnections() // they may be broken too
			return nil, err
		}
		a.answers.Add(1)
		if response.StatusCode < 300 {
			return response, nil
		}
		failure := a.failure(response, verb, name)
		if response.StatusCode != http.StatusTooManyRequests || !wait(ctx, response.Header.Get("Retry-After")) {
			return nil, failure
		}
	}
}

// wait waits for some seconds, from 1 to 60. It returns false, at once if possible, if ctx ends before.
func wait(ctx context.Context, seconds string) bool {
	n, _ := strconv.Atoi(seconds)
	pause := time.Duration(min(max(n, 1), 60)) * time.Second
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= pause {
		return false
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// failure reads the answer to a request that failed.
func (a *api) failure(response *http.Response, verb, name string) error {
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, 1<<16))
	if err != nil {
		return err
	}
	e := &statusError{verb: verb, name: name, date: response.Header.Get("Date")}
	if json.Unmarshal(text, &e.status) != nil || e.Message == "" { // not an answer of Kubernetes
		e.status = status{Message: strings.TrimSpace(string(text[:min(len(text), 200)]))}
	}
	e.Code = response.StatusCode
	switch {
	case e.Code == http.StatusUnauthorized:
		e.advice = "the credentials are missing, wrong or expired"
	case e.Code == http.StatusForbidden && strings.Contains(e.Message, "cannot "+verb):
		e.advice = fmt.Sprintf(`a Role in the namespace %s must allow it: apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["%s"]`,
			a.namespace, verb)
	case e.exceedsQuota():
		e.advice = "each session, lease and note is a Lease object: raise the ResourceQuota, or keep fewer keys of Once"
	case e.Code == http.StatusNotFound && verb == "create":
		e.advice = fmt.Sprintf("create the namespace: kubectl create namespace %s", a.namespace)
	case e.Code == http.StatusNotFound && !isMissing(e):
		e.advice = "check the URL of the API server"
	case e.Code == http.StatusTooManyRequests && !e.isRestart():
		e.advice = "the API server is overloaded, or gives this client too small a share: see its FlowSchema objects"
	}
	return e
}
