package simbatest

import (
	"fmt"
	"strconv"

	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
	"github.com/simba-go/simba/sim"
)

// onceKey is a key of Once that a process has asked for.
type onceKey struct {
	name, key string
	record    backend.Note // the last one that was written
}

func (k *onceKey) String() string { return fmt.Sprintf("the key %.64q of %q", k.key, k.name) }

func (t *trial) addKey(name, key string) {
	if lease := job.KeyName(name, key); t.keys[lease] == nil {
		t.keys[lease] = &onceKey{name: name, key: key}
	}
}

// leaseName returns the name of a lease as the story has it.
func (t *trial) leaseName(name string) string {
	if k := t.keys[name]; k != nil {
		return k.String()
	}
	return strconv.Quote(name)
}

// onNote adds a note that the store has written to the story, if it is a checkpoint or records a key.
func (t *trial) onNote(in *instance, w backend.NoteWrite) {
	tell := func(lane, format string, args ...any) {
		t.record(in, sim.Entry{Kind: sim.KindWrite, Name: lane, State: "accepted", Text: fmt.Sprintf(format, args...)})
	}
	lease, text := w.Lease.Name, w.Note.Text
	if w.Lifetime > 0 {
		t.keptUntil = max(t.keptUntil, t.now()+w.Lifetime)
	}
	if job.IsCheckpoint(text) {
		value, _ := job.ParseCheckpoint(text)
		tell("checkpoints", "saves the checkpoint %.40q of %s", value, t.leaseName(lease))
	} else if _, complete := job.ParseCompletion(text); complete && t.keys[lease] != nil && t.keys[lease].record != w.Note {
		t.keys[lease].record = w.Note
		if w.Lifetime == 0 {
			tell(lease, "records %v as complete", t.keys[lease])
			return
		}
		tell(lease, "records %v as complete, for %v", t.keys[lease], w.Lifetime)
	}
}
