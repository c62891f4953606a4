package kubernetes

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"github.com/simba-go/simba/backend/internal/pemfile"
)

// transport is what an [http.Client] uses of an [http.Transport].
type transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

// podTransport trusts the CAs in a file, which Kubernetes replaces when it rotates them.
type podTransport struct {
	caFile string

	mu           sync.Mutex
	certificates []byte          // the last content of the file
	trusting     *http.Transport // trusts the last valid content
}

// current returns a transport for the CAs in the file. If the file is missing or invalid, it
// returns the last transport, and an error only if there is none.
func (t *podTransport) current() (*http.Transport, error) {
	file, err := pemfile.Read(t.caFile)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil && (t.trusting == nil || !bytes.Equal(file.Text, t.certificates)) {
		switch roots, invalid := file.Pool(); {
		case invalid == nil:
			if t.trusting != nil {
				t.trusting.CloseIdleConnections()
			}
			t.trusting = newTransport(roots)
		case t.trusting == nil:
			return nil, invalid
		default:
			slog.Warn("simba: kubernetes: the earlier CAs stay in use", "err", invalid)
		}
		t.certificates = file.Text
	}
	if t.trusting == nil {
		return nil, fmt.Errorf("the pod has no service account: %w; set automountServiceAccountToken: true", err)
	}
	return t.trusting, nil
}

// RoundTrip implements [http.RoundTripper].
func (t *podTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	current, err := t.current()
	if err != nil {
		return nil, err
	}
	return current.RoundTrip(request)
}

// CloseIdleConnections closes the connections that no request uses.
func (t *podTransport) CloseIdleConnections() {
	if current, err := t.current(); err == nil {
		current.CloseIdleConnections()
	}
}
