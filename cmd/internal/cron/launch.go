package cron

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/simba-go/simba"
	"github.com/simba-go/simba/cmd/internal/child"
	"github.com/simba-go/simba/cmd/internal/crontab"
	"github.com/simba-go/simba/cmd/internal/output"
)

// A Launch is one run of a job, ready to start.
type Launch struct {
	// Stderr has the end of the job's standard error, once Finish has returned.
	Stderr *output.Tail
	// Finish waits until the output has been read. Call it when the command has ended.
	Finish func()
	// Stopped is for the code that executes the launch to set, if simba has stopped the command or
	// could not start it. MAILTO then gets the error of the run, even without output.
	Stopped bool
	// Tick is the time and the attempt of the run; zero for an @reboot line.
	Tick simba.Tick

	args, env             []string
	hide                  func(string) string // removes the secrets of the store and of env from the output
	retried               bool                // a failed run is repeated
	dir                   string
	user                  *child.User
	stdin, stdout, stderr *os.File
	readers               []*os.File // the other ends of stdout and stderr
	killed                []string   // the programs that needed SIGKILL
}

// TickVariables returns the variables that tell a command what its run is for.
func TickVariables(tick simba.Tick) []string {
	return []string{
		"SIMBA_TICK=" + tick.Time.Format(time.RFC3339Nano),
		"SIMBA_FIRST_TICK=" + tick.First.Format(time.RFC3339Nano),
		fmt.Sprint("SIMBA_ATTEMPT=", tick.Attempt),
	}
}

// closeStreams closes this process's copies of the streams, once the command has its own.
func (l *Launch) closeStreams() {
	l.stdin.Close()
	l.stdout.Close()
	l.stderr.Close()
}

// Apply makes a configuration start the job. Its variables stay, and override those of the job.
func (l *Launch) Apply(c *child.Config) {
	c.Args, c.Dir, c.User = l.args, l.dir, l.user
	c.Env, c.OwnEnv = slices.Concat(l.env, c.Env), true
	c.Stdin, c.Stdout, c.Stderr = l.stdin, l.stdout, l.stderr
	c.NoTerminal = true
	c.OnKill = func(programs []string) { l.killed = programs }
	c.SpareDaemons = !l.retried
	c.Descendants = child.AwaitSession // cron does not stop the x of "x &"
}

const defaultPath = "/usr/bin:/bin"

func shellOf(j *crontab.Job) string { return cmp.Or(j.Variables["SHELL"], "/bin/sh") }

// launchOf returns the launch of a job, without its streams.
func (t *Table) launchOf(j *crontab.Job) (*Launch, error) {
	a := t.accounts[j.User]
	if j.User != "" { // its groups may have changed
		var err error
		if a, err = findAccount(j.User); err != nil {
			return nil, fmt.Errorf("the job was not started: %w", err)
		}
	}
	l := t.launchAs(a, j)
	var err error
	if l.dir, err = a.folderFor(l.dir); err != nil {
		return nil, fmt.Errorf("the job was not started, because %w", err)
	}
	return l, nil
}

// launchAs is like launchOf, but checks neither the account nor the folder.
func (t *Table) launchAs(a *account, j *crontab.Job) *Launch {
	variables := map[string]string{"HOME": a.home, "PATH": defaultPath}
	// In a container, TZ is the machine's zone. Without it, a dump at 00:30 would get yesterday's date.
	for _, name := range append([]string{"TZ"}, t.file.KeepEnv...) {
		if value, ok := os.LookupEnv(name); ok {
			variables[name] = value
		}
	}
	maps.Copy(variables, j.Variables)
	variables["SHELL"], variables["LOGNAME"] = shellOf(j), a.name

	l := &Launch{args: []string{shellOf(j), "-c", j.Command}, dir: variables["HOME"], user: a.user}
	l.retried = j.Options.Attempts > 1
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		l.env = append(l.env, name+"="+variables[name])
	}
	return l
}

// pipeWith returns a file from which a command can read the text. The caller must close it.
func pipeWith(text string) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	if text == "" {
		return reader, writer.Close()
	}
	go func() {
		defer writer.Close()
		_, _ = writer.WriteString(text) // the command need not read it
	}()
	return reader, nil
}
