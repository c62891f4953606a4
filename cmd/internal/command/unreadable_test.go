//go:build unix

package command

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/internal/job"
)

// damage replaces the note of a lease.
func (e *localEnv) damage(name, text string) {
	e.putNote(e.hold("editor", name, time.Second), name, text)
	time.Sleep(2 * time.Second)
}

// putNote replaces the note of a lease that a session holds.
func (e *localEnv) putNote(session, name, text string) {
	lease := backend.Lease{Name: name, Token: e.holder(name).Token}
	write := backend.NoteWrite{Lease: lease, Note: backend.Note{Version: 1000, Text: text}}
	must(e.memory.WriteNotes(e.t.Context(), session, []backend.NoteWrite{write}))
}

// crontab returns the path of a new file with a text.
func (e *localEnv) crontab(text string) string {
	path := filepath.Join(e.t.TempDir(), "crontab")
	expectEqual(e.t, "writing the crontab", os.WriteFile(path, []byte(text), 0o600), nil)
	return path
}

func TestOperatorsLearnOfAnUnreadableRecord(t *testing.T) {
	for line, wantCode := range map[string]int{
		"jobs": 0, "jobs shop": 0, "jobs shop --attention --json": 0, "jobs shop.b": 66,
		"jobs pause shop --all": 0, "jobs resume shop --all": 0, "jobs pause shop.b": 0,
		"jobs run shop.b": 68, "jobs forget shop.b --yes": 0,
	} {
		inVirtualTime(t, func(e *localEnv) {
			e.addSet("a")
			e.damage(job.RunsName("shop.b"), "{")
			code, output := e.start(line).wait()
			if code != wantCode || strings.Count(output, "record=shop.b:simba.runs") != 1 {
				e.t.Errorf("%s: want the exit code %d and one warning, got %d and:\n%s", line, wantCode, code, output)
			}
		})
	}
}

func TestOnceNamesAnUnreadableKey(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		lease := job.KeyName("once", "key")
		e.damage(lease, "{")
		c := e.client("web")
		must(c.Once(e.t.Context(), "once", "key", func(context.Context, *simba.Term) error { return nil }))
		if got := c.Snapshot().Warnings; len(got) != 1 || !strings.Contains(got[0].Text, lease) {
			e.t.Errorf("got the warnings %v, want one that names %s", got, lease)
		}
	})
}

func TestWorkNamesAnUnreadableRecord(t *testing.T) {
	work := func(context.Context, *simba.Term) error { return nil }
	for lease, use := range map[string]func(context.Context, *simba.Client){
		job.ControlName("task"): func(_ context.Context, c *simba.Client) { must(c.Run("task", work)) },
		job.ControlName("once"): func(ctx context.Context, c *simba.Client) {
			must(c.Once(ctx, "once", "key", work))
		},
		job.PeriodName("once"): func(ctx context.Context, c *simba.Client) {
			expectEqual(t, "saving", savePeriodRun(ctx, &connection{Client: c}, "once", job.PeriodRun{}), nil)
		},
	} {
		inVirtualTime(t, func(e *localEnv) {
			e.damage(lease, "checkpoint AAAA")
			c := e.client("web")
			use(e.t.Context(), c)
			time.Sleep(time.Second)
			if got := c.Snapshot().Warnings; len(got) != 1 || !strings.Contains(got[0].Text, lease) {
				e.t.Errorf("got the warnings %v, want one that names %s", got, lease)
			}
		})
	}
}
