package relay

import (
	"strings"
	"testing"
)

func TestRelay(t *testing.T) {
	address, stop, err := Serve(strings.ToUpper)
	if err != nil {
		t.Fatal(err)
	}
	if got, _, err := Call[string](t.Context(), address, "a"); got != "A" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got, _, err := Call[string](t.Context(), "x"+address, "a"); err == nil {
		t.Errorf("a wrong secret has the answer %q", got)
	}
	if _, _, err := Call[string](t.Context(), address, strings.Repeat("a", maxMessage)); err == nil {
		t.Error("a request above the limit has an answer")
	}
	stop()
	if _, sent, err := Call[string](t.Context(), address, "a"); sent || err == nil {
		t.Errorf("after stop: sent %t, %v", sent, err)
	}
}
