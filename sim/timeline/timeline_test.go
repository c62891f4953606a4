package timeline

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/simba-go/simba/sim"
	"github.com/simba-go/simba/sim/scenario"
)

// scenarioRun runs a scenario. An invariant that the scenario violates on purpose ends it.
func scenarioRun(name string) Run {
	s := *scenario.Find(name)
	s.Violated = nil
	r := Run{Title: name, Command: "go run ./cmd/simba-sim run " + name, About: s.About, Params: []Param{{"lease", "10s"}}}
	c, err := s.Run(sim.Random(1), func(e sim.Entry) { r.Entries = append(r.Entries, e) })
	r.Length = time.Duration(c.Now())
	errors.As(err, &r.Violation)
	return r
}

// hostile has names and texts that try to become markup or code.
func hostile() Run {
	const evil = `</script><img src="https://evil.example/x" onerror="alert(1)"><!-- ` + "`${alert(2)}`\u2028 {{.}} \x00\xff"
	return Run{
		Title: evil, About: evil, Command: evil, Params: []Param{{evil, evil}}, Length: 2 * s,
		Entries: []sim.Entry{
			{At: s, Node: evil, Kind: sim.KindTerm, Name: evil, Token: 1, State: "begun", Text: evil, To: evil},
			{At: s, Node: "__proto__", Kind: sim.KindMessage, State: "constructor", Text: evil, To: "toString"},
			{At: s, Node: "client-1", Kind: sim.Kind(evil), State: evil, Text: evil},
		},
		Violation: &sim.Violation{Invariant: sim.Invariant{Number: 1, Name: evil, Description: evil}, Detail: evil, At: s},
	}
}

func write(t *testing.T, run Run) string {
	t.Helper()
	var out bytes.Buffer
	if err := Write(&out, run); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// between returns the text between two marks.
func between(t *testing.T, text, from, to string) string {
	t.Helper()
	_, text, found := strings.Cut(text, from)
	text, _, ended := strings.Cut(text, to)
	if !found || !ended {
		t.Fatalf("nothing between %q and %q", from, to)
	}
	return text
}

// data returns what the page's script reads.
func data(t *testing.T, page string) (d struct {
	Length  time.Duration
	Lanes   []struct{ Node string }
	Entries []struct{ Text, Name, Token string }
}) {
	t.Helper()
	text := between(t, page, `<script type="application/json" id="data">`, "</script>")
	if err := json.Unmarshal([]byte(text), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestPage(t *testing.T) {
	run := scenarioRun("slow-clock")
	page := write(t, run)
	for _, want := range []string{
		"<title>" + run.Title + "</title>", "<h1>" + run.Title + "</h1>", `<code id="command">` + run.Command + "</code>",
		"<dt>lease</dt><dd>10s</dd>", run.About, "Invariant 2 is violated: deadline before expiry", run.Violation.Description, run.Violation.Detail,
	} {
		if !strings.Contains(html.UnescapeString(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	d := data(t, page)
	if d.Length != run.Length || len(d.Entries) != len(run.Entries) {
		t.Fatalf("%d entries in %v, want %d in %v", len(d.Entries), d.Length, len(run.Entries), run.Length)
	}
	texts := map[string]int{}
	for i, e := range run.Entries {
		texts[e.Text]++
		texts[d.Entries[i].Text]--
	}
	for text, n := range texts {
		if n != 0 {
			t.Errorf("%q: %d entries are missing", text, n)
		}
	}
}

func TestPageWithoutViolation(t *testing.T) {
	page := write(t, Run{Title: "Nothing happened"})
	for _, unwanted := range []string{"is violated", `id="look"`, "Run it again", "<dl"} {
		if strings.Contains(page, unwanted) {
			t.Errorf("the page of a run without entries has %q", unwanted)
		}
	}
	if d := data(t, page); d.Entries == nil || d.Lanes == nil {
		t.Errorf("entries %v and lanes %v, want empty lists", d.Entries, d.Lanes)
	}
}

func TestPageEscapes(t *testing.T) {
	run := hostile()
	page := write(t, run)
	if n := strings.Count(page, "<script"); n != 2 {
		t.Errorf("%d scripts begin, want 2: the data and ours", n)
	}
	if n := strings.Count(page, "</script"); n != 2 {
		t.Errorf("%d scripts end, want 2: the data and ours", n)
	}
	for _, unwanted := range []string{"<img", "<!--"} {
		if strings.Contains(page, unwanted) {
			t.Errorf("the page contains %q", unwanted)
		}
	}
	for _, e := range regexp.MustCompile(`<[^>]*\son\w+=[^>]*>`).FindAllString(page, -1) {
		t.Errorf("%s has a handler", e)
	}
	want := strings.ToValidUTF8(run.Title, "\ufffd")
	d := data(t, page)
	if got := d.Entries[0]; got.Text != want || got.Name != want {
		t.Errorf("the page's script reads %q of %q, want %q", got.Text, got.Name, want)
	}
	shown := html.UnescapeString(between(t, page, "<h1>", "</h1>"))
	if shown = strings.ToValidUTF8(shown, "\ufffd"); strings.ReplaceAll(shown, "\ufffd", "") != strings.NewReplacer("\ufffd", "", "\x00", "").Replace(want) {
		t.Errorf("the page's title reads %q, want %q", shown, want)
	}
}

// TestPageIsSelfContained: the page has nothing that makes a browser load a file.
func TestPageIsSelfContained(t *testing.T) {
	page := write(t, scenarioRun("long-pause"))
	loads := regexp.MustCompile(`(?i)https?:|["'(]//|\ssrc\s*=|\ssrcset|\saction\s*=|@import|url\(|\bfetch\(|XMLHttpRequest|WebSocket|EventSource|sendBeacon|\bimport\b|Worker\(|new Image|<iframe|<object|<embed|<base`)
	for _, found := range loads.FindAllString(page, -1) {
		t.Errorf("%q may load something", found)
	}
	links := regexp.MustCompile(`href="([^"]*)"`).FindAllStringSubmatch(page, -1)
	for _, link := range links {
		if link[1] != "data:," {
			t.Errorf("a link to %q", link[1])
		}
	}
	if len(links) != 1 {
		t.Errorf("%d links, want one: the empty icon, without which a browser requests one", len(links))
	}
}

// TestPolicy: the page's policy allows its own style and script, and nothing else.
func TestPolicy(t *testing.T) {
	page := write(t, hostile())
	policy := html.UnescapeString(between(t, page, `<meta http-equiv="Content-Security-Policy" content="`, `">`))
	want := fmt.Sprintf("default-src 'none'; img-src data:; style-src '%s'; script-src '%s'",
		hash(between(t, page, "<style>", "</style>")), hash(between(t, page, "<script>", "</script>")))
	if policy != want {
		t.Errorf("policy %s\nwant   %s", policy, want)
	}
}

func TestSameRunSamePage(t *testing.T) {
	first, second := write(t, scenarioRun("rolling-deploy")), write(t, scenarioRun("rolling-deploy"))
	if first != second {
		t.Error("two pages of one run differ")
	}
}

// TestScript: the page has all parts of the script, and all elements that the script finds by
// their ids.
func TestScript(t *testing.T) {
	inFolder, err := files.ReadDir("page")
	if err != nil {
		t.Fatal(err)
	}
	if want := len(inFolder) - 2; len(scripts) != want {
		t.Errorf("the page has %d scripts, the folder %d", len(scripts), want)
	}
	page := write(t, scenarioRun("slow-clock"))
	for _, id := range regexp.MustCompile(`\$\('([a-z]+)'\)`).FindAllStringSubmatch(script(), -1) {
		if !strings.Contains(page, ` id="`+id[1]+`"`) {
			t.Errorf("the page has no element %q", id[1])
		}
	}
}

// TestStyles: the script has a style for each state.
func TestStyles(t *testing.T) {
	styles := mustRead("page/styles.js")
	for _, state := range []string{"opening", "live", "suspended", "closed", "candidate", "leader", "stepping down", "stopped",
		"waiting", "held", "releasing", "over", "running", "cancelled", "paused", "crashed", "cut", "outage"} {
		if !regexp.MustCompile(`\t'?` + state + `'?: \{`).MatchString(styles) {
			t.Errorf("no style for %q", state)
		}
	}
	for _, fault := range ended {
		if !strings.Contains(between(t, styles, "const faults = {", "};"), "\t"+fault+": {") {
			t.Errorf("no style for the fault %q", fault)
		}
	}
}

type failing struct{}

var errFull = errors.New("the disk is full")

func (failing) Write([]byte) (int, error) { return 0, errFull }

func TestWriteFails(t *testing.T) {
	if err := Write(failing{}, scenarioRun("long-pause")); !errors.Is(err, errFull) {
		t.Errorf("error %v, want %v", err, errFull)
	}
}
