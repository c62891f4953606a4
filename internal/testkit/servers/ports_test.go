package servers

import (
	"runtime"
	"testing"
)

// The system refuses a second reservation, whichever process asks for it.
func TestPortStaysReservedWithoutItsServer(t *testing.T) {
	port, err := FreePort()
	if err != nil {
		t.Fatal(err)
	}
	runtime.GC()
	if reserve(port) == nil {
		t.Errorf("the port %d was reserved twice", port)
	}
}
