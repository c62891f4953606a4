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

func TestStatusFoldsReservedNames(t *testing.T) {
	long := strings.Repeat("n", 128)
	all := leases(strings.Join([]string{
		"report=a", "report:simba.runs=a", "report:simba.checkpoint=a", "report:simba.control=ann",
		job.KeyName("billing", "1") + "=a", job.KeyName("billing", "2") + "=a", job.KeyName("billing", "3") + "=b",
		long + "=a", job.RunsName(long) + "=a",
	}, " "))
	var out strings.Builder
	err := Format{}.WriteStatus(&out, nil, all, all)
	got := strings.Join(strings.Fields(strings.ReplaceAll(out.String(), "\n", " | ")), " ")
	want := "NAME HOLDER TOKEN SINCE REMAINING | billing a 7 - 14.1s running keys: 2 | " +
		"billing b 7 - 14.1s running keys: 1 | " + long + " a 7 - 14.1s | report a 7 - 14.1s | report ann 7 - 14.1s |"
	if err != nil || got != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}

func TestStatusHidesKeysOfLimiters(t *testing.T) {
	all := leases("report=a " + job.RateName("mail", "alice") + "=b")
	var out strings.Builder
	if err := (Format{}).WriteStatus(&out, nil, all, all); err != nil || strings.Contains(out.String(), "mail") {
		t.Errorf("got %v and\n%s", err, &out)
	}
}

// Any process may hold a summary for a moment: the owner, the one before it, or one that cleans up.
func TestStatusHidesSummaries(t *testing.T) {
	long := strings.Repeat("n", 128)
	held := "report=a g:0=a g:member:0=a " + long + "=a"
	show := func(text string) string {
		var out strings.Builder
		if err := (Format{}).WriteStatus(&out, nil, leases(text), leases(text)); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for _, name := range []string{"report", "g:0", "g", "ended", long} {
		for _, holder := range []string{"a", "b"} {
			if got, want := show(held+" "+job.SummaryName(name)+"="+holder), show(held); got != want {
				t.Errorf("while %s has the summary of %s: got\n%swant\n%s", holder, name, got, want)
			}
		}
	}
}

func TestStatusFoldsASetOnlyAtATerminal(t *testing.T) {
	var all []simba.Holder
	for _, name := range []string{"tenants.acme", "tenants.acme:simba.runs", "tenants.lock", "tenants:simba.seat.0"} {
		all = append(all, simba.Holder{Name: name, Held: true, Session: "s", Label: "web-1"})
	}
	for _, fold := range []bool{false, true} {
		var out strings.Builder
		if err := (Format{FoldSets: fold}).WriteStatus(&out, nil, all, all); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Contains(text, "acme") == fold || !strings.Contains(text, "tenants.lock") || !strings.Contains(text, "web-1: 1") {
			t.Errorf("with FoldSets %v:\n%s", fold, text)
		}
	}
}
