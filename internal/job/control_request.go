package job

import "slices"

// Request asks a schedule for one run.
type Request struct {
	ID    uint64       `json:"id"`    // random, and above zero
	By    string       `json:"by"`    // the operator
	Tick  int64        `json:"tick"`  // in nanoseconds
	State RequestState `json:"state"` // leaders change it, and [Request.Cancel]

	Attempt   int    `json:"attempt,omitempty"`   // number of attempts that may have begun
	Handovers int    `json:"handovers,omitempty"` // those of them that do not count towards the limit
	Token     uint64 `json:"token,omitempty"`     // of the leader, while the request is started
	Adopted   bool   `json:"adopted,omitempty"`   // an earlier leader has started the attempt

	Began int64  `json:"at,omitempty"`    // when the first attempt began, in seconds
	Ended int64  `json:"ended,omitempty"` // when the last attempt with a result ended, if known
	Code  int    `json:"code,omitempty"`  // its exit code, if it was a command
	Error string `json:"error,omitempty"` // the start of its error

	// After is the pause that the last attempt with a result has chosen instead of the back-off, in
	// milliseconds, or 0. For a line of simba cron --failover, it is the back-off.
	After int64 `json:"after,omitempty"`

	// Deaths counts the attempts that have died. A line of simba cron --failover uses its record.
	Deaths Deaths `json:"deaths,omitzero"`

	// Finishing is the token of the leader whose attempt was under way at the cancellation, until
	// that attempt ends.
	Finishing uint64 `json:"finishing,omitempty"`
}

// RequestState says how far a [Request] has come.
type RequestState string

// The states of a request. An operator can withdraw a new one, and cancel an open one.
const (
	RequestNew       RequestState = "new"
	RequestAccepted  RequestState = "accepted" // it waits for an attempt
	RequestStarted   RequestState = "started"
	RequestSucceeded RequestState = "succeeded"
	RequestFailed    RequestState = "failed"
	RequestRefused   RequestState = "refused" // the leader is not a schedule
)

// IsOpen reports whether the request has no result yet.
func (r Request) IsOpen() bool {
	return r.State == RequestNew || r.State == RequestAccepted || r.State == RequestStarted
}

// A cancelled request is stored as a failed one with this code and error, and without an end.
// It counts as neither a success nor a failure of the job.
const (
	cancelledCode  = -1
	cancelledError = "cancelled"
)

// Cancel ends an open request, so that no further attempt begins. An attempt under way goes on.
func (r *Request) Cancel() {
	if !r.IsOpen() {
		return
	}
	// Without the token, no leader can replace the request by one that waits for a retry.
	*r = Request{
		ID: r.ID, Tick: r.Tick, Attempt: r.Attempt, Finishing: r.Token,
		State: RequestFailed, Code: cancelledCode, Error: cancelledError,
	}
}

// IsCancelled reports whether an operator has cancelled the request. That is not a failure.
func (r Request) IsCancelled() bool { return r.State == RequestFailed && r.Code == cancelledCode }

// RunsUnder reports whether the leader with token has begun an attempt, and not yet ended it.
func (r Request) RunsUnder(token uint64) bool {
	return token != 0 && (r.State == RequestStarted && r.Token == token || r.Finishing == token)
}

// Settle ends the attempt that the leader with token has claimed, by replacing its request with r.
// A request that was cancelled meanwhile stays cancelled, unless the attempt has succeeded.
func (c *Control) Settle(r Request, token uint64) {
	r.Token, r.Adopted = 0, false
	switch claimed := c.Find(r.ID); {
	case claimed == nil, !claimed.RunsUnder(token):
	case claimed.IsCancelled() && r.State != RequestSucceeded:
		claimed.Finishing = 0
	default:
		r.By = claimed.By // an operator may have shortened it
		*claimed = r
	}
}

// Find returns the request with an id, or nil.
func (c *Control) Find(id uint64) *Request {
	if i := slices.IndexFunc(c.Runs, func(r Request) bool { return r.ID == id }); i >= 0 {
		return &c.Runs[i]
	}
	return nil
}

// FirstOpen returns the oldest request without a result, or nil.
func (c *Control) FirstOpen() *Request {
	if i := slices.IndexFunc(c.Runs, Request.IsOpen); i >= 0 {
		return &c.Runs[i]
	}
	return nil
}
