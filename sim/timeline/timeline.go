// Package timeline writes the timeline of a simulation as one HTML file. The file contains its style, script and data, and
// loads nothing.
package timeline

import (
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"html/template"
	"io"
	"strings"
	"time"

	"github.com/simba-go/simba/sim"
)

// Run is a simulation that has ended.
type Run struct {
	Title     string         // such as the scenario's name
	About     string         // a few sentences; may be empty
	Command   string         // that runs it again
	Params    []Param        // in the order in which the page shows them
	Length    time.Duration  // in true time
	Entries   []sim.Entry    // in any order
	Violation *sim.Violation // that ended the simulation, or nil
}

// Param is a parameter of the simulation.
type Param struct {
	Name  string // such as "lease"
	Value string // such as "10s"
}

//go:embed page
var files embed.FS

var page = template.Must(template.ParseFS(files, "page/page.html"))

// scripts are the parts of the page's script, in their order.
var scripts = []string{"page/text.js", "page/styles.js", "page/timeline.js", "page/list.js", "page/input.js"}

// Write writes the page of a run. The same run always gives the same bytes.
func Write(w io.Writer, r Run) error {
	css, js := mustRead("page/page.css"), script()
	return page.Execute(w, map[string]any{
		"Run":    r,
		"Data":   layOut(r),
		"Style":  template.CSS(css),
		"Script": template.JS(js),
		// The policy forbids the browser to load anything, and to run any other script.
		"Policy": "default-src 'none'; img-src data:; style-src '" + hash(css) + "'; script-src '" + hash(js) + "'",
	})
}

func script() string {
	var all strings.Builder
	for _, name := range scripts {
		all.WriteString(mustRead(name))
	}
	return "'use strict';\n(() => {\n" + all.String() + "})();\n"
}

func mustRead(name string) string {
	b, err := files.ReadFile(name)
	if err != nil {
		panic(err) // it is embedded
	}
	return string(b)
}

// hash returns the name of a style or script in a content security policy.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}
