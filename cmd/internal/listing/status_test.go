package listing

import (
	"strings"
	"testing"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/internal/job"
)

func TestStatusOfNameShowsItsRunningKeys(t *testing.T) {
	for _, name := range []string{"billing", strings.Repeat("b", 127)} {
		all := []simba.Holder{
			{Name: job.KeyName(name, "a"), Held: true, Label: "web-1"},
			{Name: job.KeyName(name+"2", "a"), Held: true, Label: "web-2"},
		}
		var out strings.Builder
		err := Format{}.WriteStatus(&out, []string{name}, []simba.Holder{{Name: name}}, all)
		if lines := strings.Split(out.String(), "\n"); err != nil || len(lines) != 3 || !strings.Contains(lines[1], "web-1") {
			t.Errorf("got %v and\n%s\nwant only the key that web-1 runs", err, &out)
		}
	}
}
