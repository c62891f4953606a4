package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/simba-go/simba/backend/sqlite"
	"github.com/simba-go/simba/cmd/internal/runner"
	"github.com/spf13/pflag"
)

// runInProcess runs simba within this process, and returns its exit code and its message.
func runInProcess(t *testing.T, args ...string) (code int, message string) {
	t.Helper()
	a := &app{args: args, signals: &runner.Signals{StopRequested: t.Context(), KillRequested: t.Context()}}
	var stderr strings.Builder
	code = report(&stderr, a.root().ExecuteContext(t.Context()))
	return code, stderr.String()
}

// TestUsageErrors: for each mistake, simba prints one line that says what is wrong and what is expected.
func TestUsageErrors(t *testing.T) {
	notes := filepath.Join(t.TempDir(), "notes.txt")
	if err := os.WriteFile(notes, []byte(strings.Repeat("some text\n", 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Dir(notes))
	path := filepath.Join(t.TempDir(), "leases.db")
	t.Setenv(storeVar, "sqlite:"+path)
	store, err := sqlite.Open(t.Context(), path) // creates the file
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for _, c := range []struct {
		args    string
		code    int
		message string // complete, or its beginning if it ends with " ..."
	}{
		{"rnu", 64, `unknown command "rnu"; did you mean run?`},
		{"rnu --lease 3s x", 64, `unknown command "rnu"; did you mean run?`},
		{"rnu --nonsense", 64, `unknown command "rnu"; did you mean run?`},
		{"nonsense", 64, `unknown command "nonsense"; want one of run, lock, schedule, cron, share, once, checkpoint, jobs, status, watch, doctor, stepdown, free, rate, demo, migrate, copy, completion, help`},
		{"help nonsense", 64, `unknown command "nonsense"; ...`},
		{"--leese 3s status", 64, `unknown flag --leese; did you mean --lease?`},
		{"--leese", 64, `unknown flag --leese; did you mean --lease?`},
		{"status -q", 64, `unknown flag -q; see simba status --help`},
		{"status --lease", 64, `flag needs an argument: --lease; see simba status --help`},

		{"run", 64, `NAME is missing; write: simba run NAME -- CMD ARG...`},
		{"run -- true", 64, `NAME is missing; write: simba run NAME -- CMD ARG...`},
		{"lock -- true", 64, `NAME is missing; write: simba lock NAME -- CMD ARG...`},
		{"run x", 64, `-- and CMD are missing; write: simba run NAME -- CMD ARG...`},
		{"run x true now", 64, `-- is missing before CMD; write: simba run x -- true now`},
		{"lock x ls -la", 64, `unknown flag -la; if it is a flag of CMD, write -- before CMD: simba lock NAME [flags] -- CMD ARG...`},
		{"lock x --", 64, `CMD is missing after --; write: simba lock NAME -- CMD ARG...`},
		{"run x y -- true", 64, `got 2 names before --, want one; write: simba run NAME -- CMD ARG...`},
		{"schedule x --cron 0 3 * * * --tz UTC -- true", 64, `got 5 names before --, want one; put the cron line in quotes, such as --cron '0 3 * * *'`},
		{"run a/b -- true", 64, `invalid name "a/b": it contains '/'; a name has 1 to 128 characters of ...`},
		{"lock .. -- true", 64, `invalid name "..": it means a folder; a name has ...`},
		{"status ok a/b", 64, `invalid name "a/b": it contains '/'; a name has ...`},
		{"watch", 64, `simba watch takes one name, got 0`},
		{"watch a b", 64, `simba watch takes one name, got 2`},
		{"stepdown", 64, `simba stepdown takes one name, got 0`},
		{"stepdown a/b", 64, `invalid name "a/b": it contains '/'; a name has ...`},
		{"stepdown x --for -1s", 64, `--for: -1s is negative; want zero or more`},
		{"stepdown x --for ever", 64, `--for: invalid duration "ever": ...`},
		{"stepdown x --store memory:", 64, `the store memory: exists in this process only; use sqlite:PATH`},
		{"stepdown x", 68, `no process leads "x"`},
		{"stepdwn x", 64, `unknown command "stepdwn"; did you mean stepdown?`},
		{"migrate x", 64, `simba migrate takes no argument, and got "x"`},
		{"migrate --store memory:", 64, `the store memory: exists in this process only; use sqlite:PATH`},
		{"migrate --print --json", 64, `--print cannot be combined with --dry-run or --json: ...`},
		{"migrate --print --store redis://scott:tiger@host", 64, `redis: has no SQL to print; remove --print`},
		{"migrate --print --store postgres://scott:tiger@host/db?simba_schema=A-B", 64, `postgres: invalid schema name "A-B": want ...`},
		{"status --store postgres://scott:tiger@host:nowhere/db", 64, `postgres: the URL is invalid; ...`},
		{"status --store mysql://scott:tiger@host", 64, `mysql: the URL names no database; write mysql://USER:PASSWORD@HOST:PORT/DATABASE`},
		{"migrate --store mysql://scott:tiger@host", 64, `mysql: the URL names no database; ...`},
		{"completion tcsh", 64, `unknown shell "tcsh"; want one of bash, zsh, fish, powershell`},
		{"demo x", 64, `simba demo takes no argument, and got "x"`},

		{"run x --grace 5 -- true", 64, `--grace: invalid duration "5": want a number with a unit, such as 500ms, 15s, 2m, 24h, 1d or 2w`},
		{"run x --grace -5s -- true", 64, `--grace: -5s is negative; want zero or more`},
		{"run x --policy yield -- true", 64, `--policy: invalid policy "yield": want hold, restart or stepdown`},
		{"run x --policy= -- true", 64, `--policy: invalid policy "": want hold, restart or stepdown`},
		{"run x --once --policy hold -- true", 64, `--once and --policy cannot be combined: with --once simba exits when CMD does`},
		{"lock x --timeout soon -- true", 64, `--timeout: invalid duration "soon": ...`},
		{"lock x --timeout -1ns -- true", 64, `--timeout: -1ns is negative; want zero or more`},

		{"schedule x -- true", 64, `the schedule is missing; give one of --every, --rate and --cron`},
		{"schedule x --every 1s --rate 1s -- true", 64, `--every and --rate cannot be combined; give one of them`},
		{"schedule x --every 0s -- true", 64, `--every: invalid value 0s: want more than zero`},
		{"schedule x --rate -1s --delay -1s -- true", 64, `--rate: invalid value -1s: want more than zero; --delay: invalid value -1s: want zero or more`},
		{"schedule x --rate 1s --jitter 1s -- true", 64, `--jitter: invalid value 1s: want less than the interval of 1s`},
		{"schedule x --every 30 -- true", 64, `--every: invalid duration "30": ...`},
		{"schedule x --cron @daily -- true", 64, `--tz is missing; give the time zone of --cron, such as Europe/Berlin or UTC`},
		{"schedule x --every 1s --tz UTC -- true", 64, `--tz applies to --cron only; remove it`},
		{"schedule x --cron @daily --tz Mars/Olympus -- true", 64, `--tz: unknown time zone "Mars/Olympus": want ...`},
		{"schedule x --cron 0_3 --tz UTC -- true", 64, `--cron: "0_3" has 1 instead of 5 fields: want minute, hour, ...`},
		{"schedule x --every 1s --store sqlite:/no/such/folder/x -- no-such-command", 127, `command "no-such-command" not found in PATH: ...`},
		{"schedule x --every 1s --durable -- true", 64, `--durable applies to --rate and --cron only; the times of --every depend on the end of the last run`},
		{"schedule x --store memory: -- true", 64, `the schedule is missing; ...`},

		{"share x -- true", 64, `--partitions is missing; all members of the group must use the same number`},
		{"share x --partitions 0 -- true", 64, `--partitions: invalid number "0": want 1 to 10000`},
		{"share x --partitions 4 --weight 101 -- true", 64, `--weight: invalid number "101": want 1 to 100`},
		{"share x --partitions 4 --max -1 -- true", 64, `--max: invalid number "-1": want 1 to 10000`},
		{"share " + strings.Repeat("x", 120) + " --partitions 4 -- true", 64, `invalid name "` + strings.Repeat("x", 120) + `": the name of a group has at most 117 characters`},
		{"lock a:simba.runs -- true", 64, `invalid name "a:simba.runs": Simba reserves the names that contain ":simba."; ...`},

		{"status --lease 5", 64, `--lease: invalid duration "5": ...`},
		{"status --lease 0s", 64, `--lease: 0s is too short to start CMD and to renew the lease in time; want at least 1s`},
		{"lock x --lease 1ms -- true", 64, `--lease: 1ms is too short to start CMD and to renew the lease in time; want at least 1s`},
		{"run x --lease 999ms -- true", 64, `--lease: 999ms is too short to start CMD and to renew the lease in time; want at least 1s`},
		{"status --lease 3s --renew-interval 2s", 64, `invalid parameters: the renew interval 2s does not fit twice into the lease 3s; it must be at most 1.5s`},
		{"status --drift x", 64, `--drift: invalid number "x": want a fraction, such as 0.01 for one percent`},
		{"status --drift 0.5", 64, `invalid parameters: the drift is 0.5; it must be at least 0 and below 0.5`},
		{"status --margin -1s", 64, `invalid parameters: the margin is -1s; it must not be negative`},
		{"status --log-level loud", 64, `--log-level: invalid level "loud": want debug, info, warn or error`},
		{"status --id=", 64, `invalid parameters: the label has 0 bytes; it must have 1 to 256`},

		{"status --store leases.db", 64, `the URL of the store has no scheme; for a SQLite file, write sqlite:leases.db`},
		{"status --store /path/leases.db", 64, `the URL of the store has no scheme; for a SQLite file, write sqlite:/path/leases.db`},
		{"status --store file:/path/leases", 64, `the URL of the store has the unknown scheme "file"; for a SQLite file, write sqlite:/path/leases`},
		{"status --store file:///path/leases", 64, `the URL of the store has the unknown scheme "file"; for a SQLite file, write sqlite:/path/leases`},
		{"status --store redis:localhost:17379", 64, `the URL of the store has no // after "redis:"; write redis[s]://HOST:PORT`},
		{"status --store postgresql:host/db", 64, `the URL of the store has no // after "postgresql:"; write postgres://HOST/DATABASE`},
		{"status --store=", 64, `the URL of the store has no scheme; want one of kubernetes:NAMESPACE, memory:, mysql://HOST/DATABASE, postgres://HOST/DATABASE, redis[s]://HOST:PORT, sqlite:PATH, zookeeper://HOST:PORT,.../NAMESPACE`},
		{"status --store oracle://scott:tiger@host", 64, `the URL of the store has the unknown scheme "oracle"; want one of kubernetes:NAMESPACE, memory:, mysql://HOST/DATABASE, postgres://HOST/DATABASE, redis[s]://HOST:PORT, sqlite:PATH, zookeeper://HOST:PORT,.../NAMESPACE`},
		{"status --store sqlite:", 64, `sqlite: the path is missing; write sqlite:PATH, such as sqlite:/var/lib/simba/leases.db`},
		{"status --store sqlite://host/x", 64, `sqlite:// is followed by a host, but a file has none; write sqlite:PATH`},
		{"status --store sqlite:leases.db?mode=ro", 64, `sqlite: the path contains a question mark; sqlite: takes no parameters`},
		{"status --store sqlite::memory:", 64, `the store sqlite::memory: exists in this process only; write sqlite:PATH`},
		{"status --store redis://u:tiger%zz@h", 64, `redis: the URL is invalid; ...`},
		{"lock x --store redis://127.0.0.1:1?max_lease=5s -- true", 64, `--lease 15s is longer than max_lease=5s ...`},
		{"status --store redis://h/one", 64, `redis: invalid Redis URL: invalid database number: "one"; for the namespace one, write ?namespace=one instead of /one`},
		{"status --store redis://h?colour=red", 64, `redis: invalid Redis URL: unexpected option: colour; remove it, or see docs/backends/redis.md for its spelling`},
		{"status --store redis://h?namespace=a/b", 64, `redis: invalid namespace: want 1 to 128 characters of A-Z a-z 0-9 . _ : -; got "a/b": it contains '/'`},
		{"status --store redis://u:tiger@127.0.0.1:1", 69, `redis: 127.0.0.1:1: dial tcp 127.0.0.1:1: connect: connection refused`},
		{"status --store memory:", 64, `the store memory: exists in this process only; use sqlite:PATH`},
		{"watch x --store memory:", 64, `the store memory: exists in this process only; use sqlite:PATH`},
		{"demo --store memory:", 64, `the store memory: exists in this process only; use sqlite:PATH`},
		{"status --store nats://scott:tiger@host", 64, `this command does not support nats:// URLs; use simba-all, which is simba with more stores`},
		{"status --store etcd://host", 64, `this command does not support etcd:// URLs; use simba-all, which is simba with more stores`},
		{"status --store s3://bucket", 64, `this command does not support s3:// URLs; use simba-all, which is simba with more stores`},
		{"status --store zookeeper:h", 64, `the URL of the store has no // after "zookeeper:"; write zookeeper://HOST:PORT,.../NAMESPACE`},
		{"status --store zookeeper://scott:tiger@h/a//b", 64, `zookeeper: invalid configuration: invalid element in the namespace "/a//b": "": it is empty`},
		{"status --store kubernetes:a/b", 64, `kubernetes: invalid configuration: this process does not run in a pod of Kubernetes: ...`},
		{"status --store kubernetes:a/b?server=http://127.0.0.1:1", 64, `kubernetes: invalid configuration: invalid namespace "a/b"; want kubernetes:NAMESPACE`},
		{"lock x --store memory:x -- true", 64, `memory: takes no path or parameters after the colon`},

		{"status --store sqlite:/no/such/folder/x", 69, `sqlite: /no/such/folder/x: the folder does not exist; ...`},
		{"lock x --store sqlite:notes.txt -- true", 69, `sqlite: ` + notes + `: the file is not an SQLite database; choose another path, or move it away ...`},
		// These mistakes are found before the store is opened.
		{"status --drift 1 --store sqlite:/no/such/folder/x", 64, `invalid parameters: the drift is 1; it must be at least 0 and below 0.5`},
		{"lock x --lease 5s --margin 4s --store sqlite:/no/such/folder/x -- true", 64, `invalid parameters: a lease of 5s with drift 0.01 and margin 4s can be relied on for ...`},
		{"run x --id= --store nonsense -- true", 64, `invalid parameters: the label has 0 bytes; it must have 1 to 256`},
		{"run x -- no-such-command", 127, `command "no-such-command" not found in PATH: check the spelling, or give its path`},
		{"lock x -- /etc/passwd", 126, `command "/etc/passwd" cannot be executed: permission denied; is its executable bit set?`},
	} {
		t.Run(c.args, func(t *testing.T) {
			code, message := runInProcess(t, strings.Split(c.args, " ")...)
			if code != c.code {
				t.Errorf("exit code %d, want %d", code, c.code)
			}
			message, ended := strings.CutSuffix(message, "\n")
			if !ended || strings.Contains(message, "\n") {
				t.Errorf("not one line: %q", message)
			}
			want := "simba: " + c.message
			if begin, open := strings.CutSuffix(want, " ..."); open && strings.HasPrefix(message, begin+" ") {
				return
			}
			if message != want {
				t.Errorf("got  %s\nwant %s", message, want)
			}
		})
	}
}

// TestCommandInOneArgument: users quote CMD as a whole, as for ssh and watch.
func TestCommandInOneArgument(t *testing.T) {
	t.Setenv(storeVar, "sqlite:"+filepath.Join(t.TempDir(), "leases.db"))
	for _, command := range [][]string{{"run", "x"}, {"lock", "x"}, {"schedule", "x", "--every", "1s"}} {
		code, message := runInProcess(t, append(command, "--", "echo it's")...)
		want := `simba: command "echo it's" not found in PATH: check the spelling, or give its path; ` +
			`CMD is one argument with spaces: remove the quotes, or write: -- sh -c 'echo it'\''s'` + "\n"
		if code != 127 || message != want {
			t.Errorf("%q: exit code %d\ngot  %swant %s", command, code, message, want)
		}
	}
}

// TestUsageErrorExitCodes checks the exit code, stdout and stderr of a process.
func TestUsageErrorExitCodes(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for args, want := range map[string]int{
		"rnu":                                 64,
		"watch x --store memory:":             64,
		"status --store sqlite:/no/such/file": 69,
	} {
		code, stdout, stderr := w.run(strings.Fields(args)...)
		if code != want || stdout != "" || !strings.HasPrefix(stderr, "simba: ") {
			t.Errorf("%q: exit code %d, want %d; stdout %q; stderr %q", args, code, want, stdout, stderr)
		}
	}
}

func TestLongArgumentHasShortError(t *testing.T) {
	long := strings.Repeat("x", 100_000)
	for _, args := range [][]string{{long}, {"status", "--" + long}, {"status", "--lease", long}, {"lock", "x", "--", long}} {
		if code, message := runInProcess(t, args...); code == 0 || len(message) > 2100 {
			t.Errorf("%.20q: exit code %d, and a message of %d bytes", args, code, len(message))
		}
	}
}

// TestErrorsShowNoPassword: the URL of a store may hold a password, also if the URL is malformed.
func TestErrorsShowNoPassword(t *testing.T) {
	for _, url := range []string{
		"oracle://scott:tiger@host/db", "scott:tiger@host", "/scott:tiger@host.db", "file:/scott:tiger@host", "redis:scott:tiger@host", "redis://scott:1/tiger@host", "sqlite://scott:tiger@host/db",
		"://scott:tiger@host", "redis://scott:tiger@127.0.0.1:1/0", "rediss://scott:tiger@127.0.0.1:1?password=tiger", "sqlite:/no/such/file?password=tiger", "memory:scott:tiger@host",
		"redis://scott:1/tiger#x@host", "redis://scott:1/x#tiger@host", "postgres://scott:1/tiger#x@host/db", "zookeeper://scott:1/tiger#x@host",
		"mysql:scott:tiger@host/db", "mysql://scott:1/tiger@host/db", "mysql://scott:1/tiger#x@host/db",
		"scott:/tiger?x@unix(/no/such/socket)/db", "scott:1/tiger@tcp()/db", "scott:x/?tiger@unix(/no/such/socket)/db?tls=perhaps",
		"zookeeper://scott:tiger@host:port", "zookeeper:scott:tiger@host", "zookeeper://scott:tiger@host?tls=perhaps",
	} {
		for _, args := range [][]string{{"status", "--store", url}, {"status", "--bakend", url}, {"status", "--store", url, "--nonsense"}} {
			code, message := runInProcess(t, args...)
			if code == 0 || strings.Contains(message, "tiger") {
				t.Errorf("%q: exit code %d, %q", args, code, message)
			}
		}
	}
}

func TestReferenceHasEachCommandAndFlag(t *testing.T) {
	var pages string
	for _, page := range []string{"cli.md", "cron.md", "runbook.md", "stores.md", "upgrading.md", "backends/postgres.md"} {
		text, err := os.ReadFile(filepath.Join("../../../docs", page))
		if err != nil {
			t.Fatal(err)
		}
		pages += string(text)
	}
	root := new(app).root()
	for _, cmd := range append(root.Commands(), root) {
		if cmd.Hidden {
			continue
		}
		if !strings.Contains(pages, cmd.CommandPath()) {
			t.Errorf("the reference lacks %s", cmd.CommandPath())
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden && !regexp.MustCompile("--"+f.Name+"[ `]").MatchString(pages) {
				t.Errorf("the reference lacks %s --%s", cmd.CommandPath(), f.Name)
			}
		})
	}
}

func TestHelp(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for _, c := range []struct {
		args string
		has  []string
	}{
		{"", []string{"simba demo", "  run  ", "  lock  ", "  share  ", "  status  ", "  watch  ", "  help  ", "--store URL", "Exit codes:", "  76  "}},
		{"help run", []string{"simba run NAME [flags] -- CMD ARG...", "SIMBA_TOKEN", "--grace", "--once", "--policy", "  hold ", "simba stepdown", "--lease", "  76  "}},
		{"lock --help", []string{"simba lock NAME [flags] -- CMD ARG...", "--timeout", "  75  "}},
		{"share --help", []string{"simba share NAME --partitions N [flags] -- CMD ARG...", "SIMBA_PARTITION", "--await-resize", "--max N", "(default 1)"}},
		{"status --help", []string{"--json", "remaining_ms"}},
		{"stepdown --help", []string{"simba stepdown NAME [flags]", "--for duration", "(default 15s)", "  68  "}},
		{"completion bash", []string{"complete "}},
	} {
		stdout := w.mustRun(strings.Fields(c.args)...)
		for _, text := range c.has {
			if !strings.Contains(stdout, text) {
				t.Errorf("%q does not mention %q:\n%s", c.args, text, stdout)
			}
		}
		if strings.Contains(stdout, "demo-work") {
			t.Errorf("%q shows an internal command", c.args)
		}
	}
	if v := w.mustRun("--version"); !strings.HasPrefix(v, "simba ") || !strings.Contains(v, "go1.") {
		t.Errorf("got the version %q", v)
	}
}

// TestCompletion checks what simba answers to the completion scripts of shells.
func TestCompletion(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for args, want := range map[string]string{
		"run x --policy ": "hold\tholding the lease without CMD\nrestart\trunning CMD again\nstepdown\tcontending again\n:4\n",
		"stepd":           "stepdown\tTell a leader to step down\n:4\n",
		"stepdown ":       ":4\n", // no files
	} {
		code, stdout, _ := w.run(append([]string{"__complete"}, strings.Split(args, " ")...)...)
		if code != 0 || stdout != want {
			t.Errorf("%q: exit code %d, %q, want %q", args, code, stdout, want)
		}
	}
}
