package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"time"

	"github.com/simba-go/simba/internal/testkit/testprogram"
)

// command measures how long it takes to run the program true under a lock, from a shell script.
func command(ctx context.Context, c config, s *store, l library) (figures, error) {
	o := s.options()
	o.url = s.sharedURL()
	run, closeAll, err := openClients(ctx, l, o, 1)
	if err != nil {
		return nil, err
	}
	f, _, err := repeat(ctx, c, s, 1, func(ctx context.Context, _ int) error { return lockOnce(ctx, run[0], "x", 0) })
	return f, errors.Join(err, closeAll())
}

// simbaLock returns the command simba lock. Like the table's script, it is started by a shell.
func simbaLock(path string) library {
	return library{name: "Simba", open: func(_ context.Context, o options) (client, error) {
		return scriptClient(`"$2" lock "$1" --store "$3" -- true`, path, o.url), nil
	}}
}

// tableScript is a format for the statements that lock and unlock. Unlike simba lock, the script
// does not renew its lock.
const tableScript = `set -e
name=$1 program=$2; shift 2
until locked=$("$@" "%s") || exit; [ "$locked" -gt 0 ]; do sleep 0.1; done
"$program"
unlocked=$("$@" "%s")
[ "$unlocked" = 1 ]`

// script returns a shell script that uses the table through a command-line client, whose last
// argument is SQL. counted extends a statement so that it prints how many rows it has changed.
func (t lockTable) script(counted string, commandLine ...string) library {
	lock := fmt.Sprintf(counted, withValues(t.lock, "'$name'", "'$$'", "15"))
	unlock := fmt.Sprintf(counted, withValues(t.unlock, "'$name'", "'$$'"))
	return library{name: tableName, open: func(context.Context, options) (client, error) {
		program, err1 := exec.LookPath("true") // not the shell's own, which starts no process
		_, err2 := exec.LookPath(commandLine[0])
		if err := errors.Join(err1, err2); err != nil {
			return client{}, errors.Join(testprogram.ErrMissing, err)
		}
		return scriptClient(fmt.Sprintf(tableScript, lock, unlock), append([]string{program}, commandLine...)...), nil
	}}
}

var parameter = regexp.MustCompile(`\?|\$\d`)

// withValues replaces the parameters of a statement in the order in which they appear.
func withValues(text string, values ...string) string {
	return parameter.ReplaceAllStringFunc(text, func(string) string {
		value := values[0]
		values = values[1:]
		return value
	})
}

// scriptClient runs a script in place of each lock. Its arguments are the name and args.
func scriptClient(script string, args ...string) client {
	return client{
		lock: func(ctx context.Context, name string) (func(context.Context) error, error) {
			cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", script, "sh", name}, args...)...)
			cmd.WaitDelay = time.Second // the children of a killed shell keep its output open
			if out, err := cmd.CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%w: %s", err, out)
			}
			return nothingToUnlock, nil
		},
		close: func() error { return nil },
	}
}
