package fanout

import (
	"context"
	"sync"
	"time"
)

// WindowConfig configures a [Window].
type WindowConfig struct {
	Least, Most int           // calls in flight; the window begins with Least
	MaxTime     time.Duration // that a prompt call may take
	MaxDelay    time.Duration // how much longer than the fastest call a prompt one may take
	// Adapts lets a slow call in the narrowest window count as the fastest one. The window can then
	// widen for a store that has become slower for a different reason than these calls.
	Adapts bool
	// Outliers is the number of slow answers after a prompt one that still count as prompt. A queue
	// delays all calls, so a store that answers some of them promptly is only uneven.
	Outliers int
}

// Window limits the calls that are in flight to what a store answers promptly. A prompt call widens a
// full window by one, and any other call narrows it. It is safe for concurrent use.
type Window struct {
	config WindowConfig
	places chan struct{} // has an element for each call that may begin

	mu      sync.Mutex
	prompt  time.Duration // the time in which a call is prompt
	size    int
	excused int // the slow answers that may still count as prompt
}

// NewWindow returns a window without calls.
func NewWindow(c WindowConfig) *Window {
	w := &Window{config: c, places: make(chan struct{}, c.Most), prompt: c.MaxTime, size: c.Least}
	for range c.Least {
		w.places <- struct{}{}
	}
	return w
}

// Do waits for a place, and returns the error of call. If ctx is done first, it returns that error.
func (w *Window) Do(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	select {
	case <-w.places:
	case <-ctx.Done():
		return ctx.Err()
	}
	wasNarrowest := w.isNarrowest()
	began := time.Now()
	err := call()
	took := time.Since(began)
	if err == nil { // a failure may be faster or slower than any answer
		w.observe(took, wasNarrowest)
	}
	for range w.placesAfter(w.judge(took, err)) {
		w.places <- struct{}{}
	}
	return err
}

func (w *Window) isNarrowest() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.size == w.config.Least
}

// observe adapts the time in which a call is prompt to one that has succeeded.
func (w *Window) observe(took time.Duration, wasNarrowest bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	prompt := min(took+w.config.MaxDelay, w.config.MaxTime)
	if prompt < w.prompt || w.config.Adapts && wasNarrowest && took >= w.prompt {
		w.prompt = prompt
	}
}

// judge reports whether a call counts as prompt.
func (w *Window) judge(took time.Duration, err error) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err != nil:
	case took < w.prompt:
		w.excused = w.config.Outliers
	case w.excused > 0:
		w.excused--
		return true
	}
	return took < w.prompt
}

// placesAfter returns the number of calls that may begin after one has ended.
func (w *Window) placesAfter(wasPrompt bool) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case !wasPrompt && w.size > w.config.Least:
		w.size--
		return 0
	case wasPrompt && w.size < w.config.Most && len(w.places) == 0:
		w.size++
		return 2
	}
	return 1
}
