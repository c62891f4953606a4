//go:build unix

package command

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// restore runs checkpoint restore for a file with this text.
func (e *localEnv) restore(text, flags string) (code int, output string) {
	path := filepath.Join(e.t.TempDir(), "offsets.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		e.t.Fatal(err)
	}
	return e.start("checkpoint restore " + path + flags).wait()
}

func TestCheckpointsOfAGroup(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.expect("checkpoint list g", 66, `! simba: the store has no group "g"; …`)
		e.expect("checkpoint list", 64, "! simba: want simba checkpoint list GROUP…")
		e.joinGroup("web", 4)
		const file = `[{"name": "g:0", "value": "größe"}, {"name": "g:1", "base64": "/wA="}, {"name": "g:3", "value": "7\n"}]`
		if code, out := e.restore("\ufeff"+file, ""); code != 0 || !strings.Contains(out, "3 of 3 checkpoints are saved.") {
			t.Errorf("got %d and %s", code, out)
		}
		table := []string{"PARTITION  CHECKPOINT", "g:0        größe", `g:1        "\xff\x00"`, "g:2        (none)", `g:3        "7\n"`}
		e.expect("checkpoint list g", 0, table...)

		_, backup := e.start("checkpoint list g --json").wait()
		for _, name := range []string{"g:1", "g:2"} {
			if code, out := e.start("checkpoint save --name " + name + " later").wait(); code != 0 {
				t.Errorf("got %d and %s", code, out)
			}
		}
		if code, out := e.restore(backup, " --json"); code != 0 || strings.Count(out, `"saved": true`) != 4 {
			t.Errorf("got %d and %s", code, out)
		}
		e.expect("checkpoint list g", 0, table...)
	})
}

func TestRestoreNamesAPartitionThatItCannotSet(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		must(e.client("script").Lock(e.t.Context(), "g:1"))
		e.joinGroup("web", 2)
		code, out := e.restore(`[{"name": "g:0", "value": "1"}, {"name": "g:1", "value": "2"}]`, "")
		for _, want := range []string{
			"waiting for the owners: 1 of 2", `simba: g:1: "g:1" is held by "script"`, "1 of 2 checkpoints are not confirmed",
		} {
			if code != 68 || !strings.Contains(out, want) {
				t.Errorf("got %d and %s, want 68 and %q", code, out, want)
			}
		}
		e.expect("checkpoint list g", 0, "PARTITION…", "g:0        1", "g:1        (none)")
	})
}

func TestRestoreThatSavesNothingAdvisesTheSameFile(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		must(e.client("script").Lock(e.t.Context(), "g:1"))
		e.joinGroup("web", 2)
		code, out := e.restore(`[{"name": "g:1", "value": "2"}]`, "")
		if code != 68 || !strings.Contains(out, "no checkpoint is confirmed; try again") {
			t.Errorf("got %d and %s, want 68 and the advice to try again", code, out)
		}
		for _, unwanted := range []string{"a file that has only those", "A task loads its value"} {
			if strings.Contains(out, unwanted) {
				t.Errorf("got %s, want no %q", out, unwanted)
			}
		}
	})
}

func TestBadFileRestoresNothing(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.joinGroup("web", 2)
		for rest, want := range map[string]string{
			"\n{":                                     "line 2: unexpected end",
			`{"name": "g:1", "value": "1"}] []`:       "after top-level value",
			`{"name": "g:1", "value": 1}]`:            `entry 2 ("g:1"): unexpected number`,
			`{"name": "g:1", "value": null}]`:         "the value is missing",
			`{"name": "g:1", "offset": "1"}]`:         `unknown field "offset"`,
			`{"name": "g:1", "base64": "?"}]`:         "illegal base64",
			`{"name": "g:0", "value": "1"}]`:          "two checkpoints",
			`{"name": "g:2", "value": "1"}]`:          "from 0 to 1",
			`{"name": "g:01", "value": "1"}]`:         "want GROUP:NUMBER",
			`{"name": "g", "value": "1"}]`:            "want GROUP:NUMBER",
			`{"name": "h:1", "value": "1"}]`:          `no group "h"`,
			`{"name": "g:1", "value": "` + "\xe4\"}]": "want UTF-8",

			`{"name": "g:0", "name": "g:1", "value": "2"}]`:     "occurs twice",
			`{"name": "g:1", "value": "2", "Value": "3"}]`:      `twice, as "value" and as "Value"`,
			`{"name": "g:1", "value": "2", "\u0076alue": "3"}]`: `"value" occurs twice`,
			`{"value": "2"}]`: "entry 2: the name is missing",
			`1e999]`:          "entry 2: got a number, want an object",
			`{"name": "g:1", "value": "2", "base64": "MQ=="}]`:              "differ",
			`{"name": "g:1", "value": "` + strings.Repeat("v", 701) + `"}]`: "701 bytes",
		} {
			code, out := e.restore(`[{"name": "g:0", "value": "1"}, `+rest, "")
			if code == 0 || !strings.Contains(out, want) || !strings.Contains(out, "nothing has changed") {
				t.Errorf("%s: got %d and %s, want %q", rest, code, out, want)
			}
		}
		for text, want := range map[string]string{
			"": "the file is empty", " \n": "the file is empty", "[]": "the array is empty",
			"null": "has null instead of a JSON array", "{}": "has an object instead", `"[]"`: "has a string instead",
			`{"name":"g:0","value":"1"}`:                                       "the array is missing",
			`{"name":"g:0","value":"1"}` + "\n" + `{"name":"g:1","value":"2"}`: "the array is missing",
			"[[]]": "entry 1: got an array", "PARTITION  CHECKPOINT": "line 1: invalid character 'P'",
		} {
			if code, out := e.restore(text, ""); code != 64 || !strings.Contains(out, want) {
				t.Errorf("%q: got %d and %s, want 64 and %q", text, code, out, want)
			}
		}
		e.expect("checkpoint list g", 0, "PARTITION…", "g:0        (none)", "g:1        (none)")
	})
}

func TestRestoreAcceptsKeysInAnyCase(t *testing.T) {
	list, err := decodeCheckpoints([]byte(`[{"VALUE": "1", "Name": "g:0", "base64": null}]`))
	if err != nil || len(list) != 1 || list[0].Name != "g:0" || string(list[0].Value) != "1" {
		t.Errorf("got %q and %v", list, err)
	}
}

func TestLargeWrongFileNeedsLittleMemory(t *testing.T) {
	const size = 1 << 20
	for _, shape := range [][3]string{
		{"[", "0,", "0]"}, {"[[", "0,", "0]]"}, {"[", "{},", "{}]"}, {"[", "0,", ""}, {"[{", `"a":0,`, `"a":0}]`},
		{`[{"name":[`, "0,", "0]}]"}, {`[{"name":"`, "a", `"}]`}, {"[", `{"name":"a","value":""},`, "{}]"},
		{"[", `{"name":"g:0","value":""},`, "{}]"},
	} {
		data := []byte(shape[0] + strings.Repeat(shape[1], size/len(shape[1])) + shape[2])
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := decodeCheckpoints(data)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || len(err.Error()) > 300 || used > 8*size {
			t.Errorf("%q: got %.400v after allocating %d bytes for %d", shape, err, used, len(data))
		}
	}
}

func TestRestoreSaysThatAGroupHadNoCheckpoints(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.joinGroup("web", 3)
		for _, step := range []struct {
			partition string
			warns     bool
		}{{"g:0", true}, {"g:0", false}, {"g:1", false}} {
			code, out := e.restore(`[{"name": "`+step.partition+`", "value": "1"}]`, "")
			if code != 0 || strings.Contains(out, `! simba: "g" had no checkpoints before`) != step.warns {
				t.Errorf("%+v: got %d and %s", step, code, out)
			}
		}
	})
}

func TestRestoreBeforeTheFirstStartSaysWhatToDo(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		code, out := e.restore(`[{"name": "g:1", "value": "120"}]`, "")
		if code != 66 || !strings.Contains(out, "simba checkpoint save --name GROUP:NUMBER VALUE") {
			t.Errorf("got %d and %s", code, out)
		}
		e.expect("checkpoint save --name g:1 120", 0, "…saved as a new one…", "! …had no checkpoint…")
		e.joinGroup("web", 2)
		e.expect("checkpoint list g", 0, "PARTITION…", "g:0        (none)", "g:1        120")
	})
}

func TestFlagsOfCheckpointMayPrecedeItsCommand(t *testing.T) {
	inVirtualTime(t, func(e *localEnv) {
		e.expect("checkpoint --name load save save", 0, `The checkpoint of "load" is saved…`, "! …had no checkpoint…")
		e.expect("checkpoint --name load -- load", 0, "save")
		e.expect("checkpoint --json --name=load load", 0, object(`"name": "load"`, `"value": "save"`, `"base64": …`))
		e.expect("checkpoint list g --name x", 64, "! simba: want …, without --name")
	})
}

func TestRestoreWithoutALeaseFileSaysWhatToDo(t *testing.T) {
	e := newLocalEnv(t)
	code, out := e.restore(`[{"name": "g:1", "value": "120"}]`, " --store sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	if code != 69 || !matches(out, "! simba: …no lease file yet…simba migrate…checkpoint save --name…") {
		t.Errorf("got %d and %s", code, out)
	}
}
