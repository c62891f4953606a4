package cas_test

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/simba-go/simba/actor"
	"github.com/simba-go/simba/backend"
	"github.com/simba-go/simba/backend/cas"
	"github.com/simba-go/simba/backend/internal/drivertest"
)

//go:embed testdata/*.txt
var scriptFiles embed.FS

// TestScripts runs the scripts in testdata. Each begins with a comment, and ends at an empty line.
// A step is a command of [cluster.do] or [process.do], followed by "=>" and its result if it has one.
// Each indented line has the requests of one round trip of the step above it.
func TestScripts(t *testing.T) { testScripts(t, false) }

// TestScriptsWithFaults runs a script again for each request that it lists, and for each fault. The
// step must return the error, unless the request is marked with "?". If the script has no hooks,
// the next renewal must then list what the session owns, and the repeated step and all later ones
// must have their usual results.
func TestScriptsWithFaults(t *testing.T) { testScripts(t, true) }

func testScripts(t *testing.T, faults bool) {
	ctx, warnings := drivertest.WarnContext(t)
	files, _ := fs.Glob(scriptFiles, "testdata/*.txt")
	for _, file := range files {
		text, _ := scriptFiles.ReadFile(file)
		scripts := []script{nil}
		for i, line := range strings.Split(strings.TrimSpace(strings.ReplaceAll(string(text), "\r", "")), "\n") {
			switch s, place := &scripts[len(scripts)-1], fmt.Sprint(file, ":", i+1); {
			case line == "":
				scripts = append(scripts, nil)
			case line[0] == '\t':
				step := &(*s)[len(*s)-1]
				step.requests = strings.TrimPrefix(step.requests+"\n"+line[1:], "\n")
			case line[0] != '#':
				*s = append(*s, scriptStep{place: place, line: line})
			}
		}
		for _, s := range scripts {
			t.Run(strings.TrimPrefix(s[0].place, "testdata/"), func(t *testing.T) { s.test(t, context.WithoutCancel(ctx), warnings, faults) })
		}
	}
}

type scriptStep struct{ place, line, requests string }

type script []scriptStep

func (s script) test(t *testing.T, ctx context.Context, warnings <-chan backend.StoreWarning, faults bool) {
	if faults && !slices.ContainsFunc(s, func(step scriptStep) bool { return step.requests != "" }) {
		return
	}
	logs, _ := s.run(t, ctx, warnings, -1, "")
	if t.Failed() {
		return
	}
	for i, step := range s {
		if step.requests == "" {
			continue
		}
		var rounds []string
		earlier := map[string]int{}
		for _, at := range slices.Sorted(maps.Keys(logs[i])) {
			var round []string
			for _, request := range slices.Compact(slices.Sorted(slices.Values(logs[i][at]))) {
				fails := func(when, fault string) bool {
					_, failed := s.run(t, ctx, warnings, i, fmt.Sprintf("%s %c %s#%d: %s", when, step.line[0], request, earlier[request]+1, fault))
					return failed
				}
				failed := !faults || fails("before", "refuse")
				if isWrite := strings.HasPrefix(request, "put") || strings.HasPrefix(request, "delete"); faults && isWrite &&
					(fails("after", "refuse") != failed || fails("before", "delay") != failed || fails("after", "conflict")) {
					t.Errorf("%s: %s: a lost answer or a late write is not treated like a refusal, or a repeated write fails", step.place, request)
				}
				for _, r := range logs[i][at] {
					if r == request {
						earlier[request]++
						round = append(round, request+map[bool]string{false: "?"}[failed])
					}
				}
			}
			rounds = append(rounds, join(round, ", "))
		}
		if !faults {
			step.requests = strings.ReplaceAll(step.requests, "?", "")
		}
		if got := cmp.Or(strings.Join(rounds, "\n"), "none"); got != step.requests {
			t.Errorf("%s: the requests are\n%s\n\nwant\n%s", step.place, got, step.requests)
		}
	}
}

// run runs the script with a hook for one step. It returns the requests of each step, and whether
// that step has returned the error of the KV.
func (s script) run(t *testing.T, ctx context.Context, warnings <-chan backend.StoreWarning, faulty int, fault string) (logs []requestLog, failed bool) {
	repeatable := !slices.ContainsFunc(s, func(s scriptStep) bool {
		return strings.HasPrefix(s.line, "before") || strings.HasPrefix(s.line, "after") || strings.Contains(s.line, " watch")
	})
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, ctx)
		defer c.finish()
		for i, step := range s {
			command, want := cutResult(step.line)
			p := c.prepare(command)
			if i == faulty {
				c.do(fault, 0)
			}
			c.begin(step.place+" "+fault, p)
			got := c.do(command, c.timeout)
			time.Sleep(100 * time.Millisecond) // for the work in the background
			log, events := c.end(warnings)
			if logs = append(logs, log); i == faulty {
				// After these faults, a waiting process may get a name later than the script says.
				delays := strings.Contains(fault, " age ") || strings.Contains(command, " close")
				if failed = strings.Contains(got+events, errRefused.Error()); !repeatable || delays {
					return
				}
				p.checkRenewal()
				c.do("arrive", 0)
				if p.checkRenewal(); failed {
					got = c.do(command, c.timeout)
				}
			}
			if faulty < 0 {
				got = strings.TrimSpace(got + events)
			} else if want, _, _ = strings.Cut(" "+want, " ["); strings.HasPrefix(command, "records") && (!failed || i < faulty) {
				continue // a later sweep does the rest
			}
			if got != strings.TrimSpace(want) {
				c.errorf("%s => %s, want %s", command, got, want)
			}
		}
		for _, h := range c.hooks {
			if h.left > 0 {
				c.errorf("the hook for %s was not used", h.request)
			}
		}
	})
	return logs, failed
}

func cutResult(line string) (command, want string) {
	if strings.HasPrefix(line, "before") || strings.HasPrefix(line, "after") {
		return line, ""
	}
	command, want, _ = strings.Cut(line, " => ")
	return command, want
}

// join writes a run of equal words as WORD×COUNT.
func join(words []string, separator string) string {
	var runs []string
	for i, n := 0, 1; i < len(words); i, n = i+1, n+1 {
		if i+1 == len(words) || words[i+1] != words[i] {
			runs, n = append(runs, strings.TrimSuffix(fmt.Sprint(words[i], "×", n), "×1")), 0
		}
	}
	return strings.Join(runs, separator)
}

var numbers = regexp.MustCompile(`\{(\d+)\.\.(\d+)\}`)

// expand replaces a word like n{1..3} by n1, n2 and n3.
func expand(words ...string) (all []string) {
	for _, word := range words {
		if m := numbers.FindStringSubmatch(word); m == nil {
			all = append(all, word)
		} else {
			for i := number(m[1]); i <= number(m[2]); i++ {
				all = append(all, strings.Replace(word, m[0], strconv.Itoa(i), 1))
			}
		}
	}
	return all
}

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func duration(text string) time.Duration {
	d, _ := time.ParseDuration(text)
	return d
}

// process is a store with its latest session. A script names it by a capital letter.
type process struct {
	*cas.Store
	c              *cluster
	label, session string
	won, known     map[string]uint64 // tokens from Acquire, and from any call
	listed         backend.Renewal   // the last complete one
	set            *backend.NameSet
	watching       atomic.Int64
}

// prepare returns the process of a command, if it has one. A new process first opens a session for
// an hour, unless it is V or the command does that.
func (c *cluster) prepare(command string) *process {
	label, rest, _ := strings.Cut(command, " ")
	if len(label) > 1 || c.processes[label] != nil {
		return c.processes[label]
	}
	p := &process{c: c, label: label, won: map[string]uint64{}, known: map[string]uint64{}, set: backend.NewNameSet()}
	var kv cas.KV = processKV{c, label, &p.watching}
	if c.settings["kv"] == "plain" {
		kv = struct{ cas.KV }{kv}
	}
	p.Store, _ = cas.NewWithOptions(kv, cas.Options{MaxLease: duration(c.settings["max_lease"])})
	p.SetClocks(actor.NewGoClock(), func() uint64 { return uint64(time.Now().UnixMicro()) })
	if c.processes[label] = p; label != "V" && !strings.HasPrefix(rest, "open") {
		c.do(label+" open 1h", time.Minute)
		time.Sleep(100 * time.Millisecond)
	}
	return p
}

// do makes a call of the store, and describes its result.
func (p *process) do(ctx context.Context, verb string, args []string) (result []string, err error) {
	say := func(format string, values ...any) { result = append(result, fmt.Sprintf(format, values...)) }
	lease := func(arg string) backend.Lease { // a-1 has the token before that of a
		name, less, _ := strings.Cut(arg, "-")
		return backend.Lease{Name: name, Token: p.known[name] - uint64(number(less))}
	}
	sayNotes := func(entries []backend.NoteEntry) {
		for _, e := range entries {
			say("%s=%d:%s", e.Name, e.Note.Version, e.Note.Text)
		}
	}
	switch verb {
	case "open":
		var grant backend.Grant
		grant, err = p.Open(ctx, duration(args[0]), p.label)
		p.session = grant.Session
		p.set.SetSession(p.session)
	case "acquire", "queue", "all":
		var outcomes []backend.Outcome
		mode := map[string]backend.Mode{"acquire": backend.Each, "queue": backend.EachOrQueue, "all": backend.AllOrNone}[verb]
		if outcomes, err = p.Acquire(ctx, p.session, args, mode); err != nil {
			break
		}
		for _, o := range outcomes {
			switch {
			case o.Won && o.Token == p.won[o.Name]:
				say("%s=kept", o.Name)
			case o.Won:
				p.c.checkToken(o.Name, o.Token)
				p.won[o.Name], p.known[o.Name] = o.Token, o.Token
				say("%s=won", o.Name)
			case o.Withheld > 0:
				say("%s=withheld:%v", o.Name, o.Withheld.Round(5*time.Second))
			default:
				say("%s=%s%s", o.Name, cmp.Or(o.Holder.Label, "free"), map[bool]string{true: ",queued"}[o.Queued])
			}
		}
	case "release":
		var leases []backend.Lease
		for _, arg := range args {
			leases = append(leases, lease(arg))
		}
		err = p.Release(ctx, p.session, leases)
		maps.DeleteFunc(p.won, func(name string, _ uint64) bool { return err == nil && slices.Contains(args, name) })
	case "renew": // [full]; the result is what the client then knows
		var r backend.Renewal
		if r, err = p.Renew(ctx, p.session, p.listed.Revision, len(args) > 0); r.Complete {
			p.listed = r
		} else if err == nil && r.Revision != p.listed.Revision {
			say("unknown revision")
		}
		for _, l := range p.listed.Leases {
			result, p.known[l.Name] = append(result, l.Name), l.Token
		}
		slices.Sort(result)
	case "inspect":
		var holders []backend.Holder
		holders, err = p.Inspect(ctx, args)
		for _, h := range holders {
			say("%s=%s", h.Name, cmp.Or(h.Label, "free"))
		}
	case "take": // NAME [OWNER]
		name, less, _ := strings.Cut(args[0], "-")
		stored := p.c.record("lease/" + name)
		if len(args) > 1 {
			stored.Session = p.c.processes[args[1]].session
		}
		taken, remaining, err := p.Take(ctx, p.session, backend.Holder{Name: name, Session: stored.Session, Token: stored.Token - uint64(number(less))})
		if taken {
			p.known[name] = p.c.record("lease/" + name).Token
			p.c.checkToken(name, p.known[name])
		}
		return []string{fmt.Sprint(taken, " ", remaining)}, err
	case "note": // VERSION TEXT LIFETIME NAME...; the text - deletes
		var writes []backend.NoteWrite
		for _, arg := range args[3:] {
			note := backend.Note{Version: uint64(number(args[0])), Text: strings.Trim(args[1], "-")}
			writes = append(writes, backend.NoteWrite{Lease: lease(arg), Note: note, Lifetime: duration(args[2]), Delete: args[1] == "-"})
		}
		var results []backend.NoteResult
		results, err = p.WriteNotes(ctx, p.session, writes)
		for _, r := range results {
			say("%s%d:%s", map[bool]string{false: "lost,"}[r.Held], r.Note.Version, r.Note.Text)
		}
	case "read":
		var entries []backend.NoteEntry
		entries, err = p.ReadNotes(ctx, args)
		sayNotes(entries)
	case "list": // PREFIX* [permanent]
		query := backend.NoteQuery{Prefix: strings.TrimSuffix(args[0], "*"), Permanent: len(args) > 1, Limit: 2}
		for more := true; more; more = query.Cursor != "" {
			var page backend.NotePage
			page, err = p.ListNotes(ctx, query)
			sayNotes(page.Entries)
			query.Cursor = page.Next
		}
	case "sweep": // [once]
		more, err := p.SweepNotes(ctx)
		for more && err == nil && len(args) == 0 {
			more, err = p.SweepNotes(ctx)
		}
		return map[bool][]string{true: {"more"}}[more], err
	case "close": // [PROCESS]
		err = p.CloseSession(ctx, p.c.processes[append(args, p.label)[0]].session)
	case "stop":
		err = p.Close()
	case "migrate": // [dry]; it declares the store new
		var m backend.Migration
		m, err = p.MigrateWithOptions(ctx, backend.MigrateOptions{DryRun: len(args) > 0, New: true})
		for _, step := range m.Steps {
			say("%s", strings.Fields(step)[0])
		}
	case "diagnose":
		var findings []backend.Finding
		findings, err = p.Diagnose(ctx)
		for _, f := range findings {
			say("%s=%s", f.Check, f.Status)
		}
	case "watch":
		p.set.Update(args, nil)
		p.c.watches.Go(func() {
			if err := p.Watch(p.c.ctx, p.set, func(names ...string) { p.c.report(names...) }); err != nil {
				p.c.report(strings.Split(err.Error(), ": ")[0])
			}
			if p.watching.Load() > 0 {
				p.c.errorf("Watch has returned before that of the KV")
			}
		})
	case "wait":
		time.Sleep(duration(args[0]))
	default:
		err = errors.New("unknown command")
	}
	return result, err
}

// checkRenewal checks that a renewal lists exactly the leases whose records name the session.
func (p *process) checkRenewal() {
	if p.session == "" {
		return
	}
	r, err := p.Renew(p.c.ctx, p.session, 0, true)
	if errors.Is(err, backend.ErrExpired) {
		return
	}
	got, want := map[string]uint64{}, p.c.leasesOf(p.session)
	for _, l := range r.Leases {
		got[l.Name] = l.Token
	}
	if err != nil || !maps.Equal(got, want) {
		p.c.errorf("the next renewal lists %v, %v; want %v", got, err, want)
	}
}
