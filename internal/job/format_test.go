package job

import (
	"strings"
	"testing"

	"github.com/simba-go/simba/backend"
)

// TestStoredFormat pins what other versions of Simba must find. SHA-256 of "abc" is ba7816bf…15ad.
func TestStoredFormat(t *testing.T) {
	bucket, _ := fingerprintOf("abc").Apply("")
	for got, want := range map[string]string{
		bucket: "once ungWv48Bz-pBQUDe", CheckpointText("abc"): "checkpoint YWJj",
		BucketName("job", "abc"): "job:simba.once.173", KeyName("job", "abc"): "job:simba.key.ba7816bf8f01cfea414140de",
		Completion{AtMilli: 1798254000000, By: "web-1 a"}.Text(): "done 1798254000000 web-1 a",
		Completion{5, "web-1", OutcomeOf("a b")}.Text():          "done 5:YSBi web-1",
		Completion{5, "web-1", Outcome{Dropped: 701}}.Text():     "done 5:!701 web-1",
		TickText(5): "tick 5", SizeText(8): "partitions 8", JoinName("job"): "job:join",
		RunsName("job"): "job:simba.runs", CheckpointName("job"): "job:simba.checkpoint",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	long := strings.Repeat("n", backend.MaxName-1)
	if a, b := KeyName(long+"a", "k"), KeyName(long+"b", "k"); a == b || backend.CheckName(a) != nil {
		t.Errorf("long names have the leases %q and %q", a, b)
	}
}

func TestStemNeedsANameBeforeTheRole(t *testing.T) {
	for lease, want := range map[string]string{RunsName("job"): "job", "job": "", ":simba.runs": ""} {
		if got, isDerived := Stem(lease); got != want || isDerived != (want != "") {
			t.Errorf("%q: got %q, %t; want %q", lease, got, isDerived, want)
		}
	}
}

// FuzzResults: a record with any result fits and reads back.
func FuzzResults(f *testing.F) {
	for _, size := range []int{0, 1, MaxResult, MaxResult + 1} {
		f.Add(strings.Repeat(" ", size), "web-1 a:b")
		f.Add(strings.Repeat("\xff", size), strings.Repeat("é", 500))
	}
	f.Fuzz(func(t *testing.T, value, label string) {
		want := Completion{AtMilli: 1798254000000, By: label, Outcome: OutcomeOf(value)}
		text := want.Text()
		got, complete := ParseCompletion(text)
		if !complete || got.AtMilli != want.AtMilli || got.Outcome != want.Outcome || len(text) > backend.MaxNote {
			t.Errorf("the record %q reads as %+v", text, got)
		}
	})
}

// FuzzNotes: whatever a note has, an edit leaves it alone, or writes one that fits and reads back.
func FuzzNotes(f *testing.F) {
	for _, text := range []string{"", "tick 1", "checkpoint ?", "once x", "once " + strings.Repeat("x", 992)} {
		f.Add(text, "value")
	}
	f.Fuzz(func(t *testing.T, old, value string) {
		if got, ok := ParseCheckpoint(old); ok && len(got) > MaxCheckpoint {
			t.Errorf("a checkpoint has %d bytes", len(got))
		}
		if text, write := fingerprintOf(value).Apply(old); write && (len(text) > backend.MaxNote || !ListsKey(text, value)) {
			t.Errorf("the bucket is %q", text)
		}
		want := Checkpoint(value[:min(len(value), MaxCheckpoint)])
		text := CheckpointText(want)
		if got, ok := ParseCheckpoint(text); !ok || got != want || len(text) > backend.MaxNote {
			t.Errorf("the checkpoint is %q", text)
		}
	})
}
