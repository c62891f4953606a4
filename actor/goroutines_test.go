package actor_test

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// goroutinesInBubble counts the goroutines of the caller's synctest bubble. runtime.NumGoroutine also
// counts those of earlier tests, which may still be ending.
func goroutinesInBubble(t *testing.T) int {
	t.Helper()
	buffer := make([]byte, 1<<20)
	size := runtime.Stack(buffer, true)
	if size == len(buffer) {
		t.Fatal("the stacks of the goroutines do not fit into the buffer")
	}
	stacks := string(buffer[:size])
	own, _, _ := strings.Cut(stacks, "\n") // the caller comes first
	bubble := regexp.MustCompile(`synctest bubble \d+\]`).FindString(own)
	if bubble == "" {
		t.Fatalf("%q names no bubble", own)
	}
	return strings.Count(stacks, bubble)
}
