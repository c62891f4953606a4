package simbatest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"

	"github.com/simba-go/simba/simbatest/internal/resource"
)

// RoundTripper returns a transport for an [http.Client] of p. It serves each request with handler,
// as one [Process.Effect]. So handler needs no lock, and must neither block nor call Effect.
//
// Like a real server, handler finishes a request even if its caller has gone. The caller then gets
// the cause of its context, as from net/http, and cannot tell whether the request has had an
// effect. A lost answer is a [*net.OpError] that matches ECONNRESET, [io.EOF] and [ErrLostAnswer].
func RoundTripper(p *Process, handler http.Handler) http.RoundTripper {
	return &roundTripper{p, handler}
}

type roundTripper struct {
	process *Process
	handler http.Handler
}

// RoundTrip implements [http.RoundTripper].
func (r *roundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	received, err := receive(request)
	if err != nil {
		return nil, err
	}
	recorder, answered := httptest.NewRecorder(), make(chan error, 1)
	if ctx.Err() == nil {
		go func() {
			defer close(answered) // a crash ends this goroutine
			answered <- r.serve(recorder, received)
		}()
	}
	select {
	case err = <-answered:
	case <-ctx.Done():
	}
	switch {
	case r.process.hasCrashed():
		runtime.Goexit()
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, ErrLostAnswer):
		return nil, resource.BrokenConnection(err, io.EOF)
	}
	response := recorder.Result()
	response.Request = request
	return response, nil
}

// serve returns a status from 400 as an error, so that the summary shows a request that never works.
func (r *roundTripper) serve(recorder *httptest.ResponseRecorder, request *http.Request) error {
	return r.process.effect(request.Method+" "+request.URL.Path, func() (string, error) {
		r.handler.ServeHTTP(recorder, request)
		status := recorder.Result().Status
		if recorder.Code >= http.StatusBadRequest {
			return "", errors.New(status)
		}
		return status, nil
	})
}

// receive returns a request as its server would see it.
func receive(request *http.Request) (*http.Request, error) {
	var wire bytes.Buffer
	if err := request.Write(&wire); err != nil {
		return nil, err
	}
	return http.ReadRequest(bufio.NewReader(&wire))
}

func (p *Process) hasCrashed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.condition.crashed
}
