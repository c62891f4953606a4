package status

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/simba-go/simba"
)

// Live returns the probe for liveness. It fails with 503 only if a restart of the process helps: the client has closed, or
// its engine hangs, because of a bug of Simba or of the store's driver. It succeeds while the store is unavailable,
// because a restart would not mend that, and would stop work that does not need the store.
//
// After a pause of the process it may fail once, so let the process be restarted after several failures in a row.
func Live(c *simba.Client) http.Handler {
	return probe(func() error { return alive(c.SessionSnapshot()) })
}

// Ready returns the probe for readiness. It succeeds if the client has a session at the store, so that it can hold leases;
// it need not lead. A single failed renewal does not end the session. It also fails while the store has been
// refusing to acquire or release leases for a lease or longer.
//
// When the store is unavailable for longer than a lease, all processes are unready at the same time. So do not use it for
// a process that also answers requests for which it needs no lease: a load balancer would send them nowhere.
func Ready(c *simba.Client) http.Handler {
	return probe(func() error {
		s := c.SessionSnapshot()
		if err := alive(s); err != nil {
			return err
		}
		if s.State == simba.StateOpening {
			return noSession(s.LastErr)
		}
		if s.CallErr != nil {
			return fmt.Errorf("cannot acquire or release leases: %s", errorText(s.CallErr))
		}
		return nil
	})
}

// NotHung returns a probe for liveness that is stricter than [Live]. It also fails while a function
// still runs although its term has ended; see [simba.HungFunction]. Only a restart ends such a function,
// but it also interrupts the other work of the process.
//
// A function may just be slow to return, so let the process be restarted after several failures in a row.
func NotHung(c *simba.Client) http.Handler {
	return probe(func() error {
		s := c.SnapshotWithoutLocks()
		if len(s.Hung) > 0 {
			return fmt.Errorf("the function of %q has not returned, although its term has ended", s.Hung[0].Name)
		}
		return alive(s)
	})
}

func alive(s simba.Snapshot) error {
	switch {
	case s.State == simba.StateClosed:
		return errors.New("the client is closed")
	case s.State != simba.StateOpening && s.Remaining == 0:
		return errors.New("the client's engine hangs: the session has ended, and the client has not noticed")
	}
	return nil
}

func noSession(err error) error {
	if err == nil {
		return errors.New("no session at the store")
	}
	return fmt.Errorf("no session at the store: %s", errorText(err))
}

// probe answers with 200, or with 503 and the reason.
func probe(check func() error) http.Handler {
	return readOnly(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.Header().Set("Cache-Control", "no-store")
		if err := check(); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintln(w, err)
			return
		}
		io.WriteString(w, "ok\n")
	})
}

// readOnly refuses all methods except GET and HEAD.
func readOnly(h http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "only GET and HEAD are possible", http.StatusMethodNotAllowed)
			return
		}
		h(w, r)
	})
}
