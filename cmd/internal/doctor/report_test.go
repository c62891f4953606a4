package doctor

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

func TestReport(t *testing.T) {
	var text, array strings.Builder
	full, long := strings.Repeat("x", 55), strings.Repeat("y", 70)
	r := Report{Output: &text}
	r.OK("calls", "%s a b", full)
	r.Add(backend.Finding{Check: "lease", Status: backend.Warning, Text: "short", Advice: "wait"})
	r.Add(backend.Finding{Check: "clock rate", Status: backend.Problem, Text: long + " z"})
	expectLines(t, strings.Split(text.String(), "\n"), []string{
		"ok       calls         " + full + " a",
		"                       b",
		"warning  lease         short",
		"                       -> wait",
		"problem  clock rate    " + long,
		"                       z",
		"",
	})
	if r.Problems != 1 {
		t.Errorf("got %d problems, want 1", r.Problems)
	}
	const second = `
  {
    "check": "lease",
    "status": "warning",
    "text": "short",
    "advice": "wait"
  },`
	var all []backend.Finding
	if err := r.WriteJSON(&array); err != nil || json.Unmarshal([]byte(array.String()), &all) != nil || len(all) != 3 || !strings.Contains(array.String(), second) {
		t.Errorf("got %s, %v", &array, err)
	}
}
