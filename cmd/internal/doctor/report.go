package doctor

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/simba-go/simba/backend"
)

// Report collects the results of checks, and writes each at once unless Output is nil.
type Report struct {
	Output   io.Writer
	findings []backend.Finding
	Problems int // the number of findings that are problems
}

// OK adds a check that has passed.
func (r *Report) OK(check, format string, args ...any) {
	r.Add(backend.Finding{Check: check, Status: backend.OK, Text: fmt.Sprintf(format, args...)})
}

// Add adds the result of a check.
func (r *Report) Add(f backend.Finding) {
	r.findings = append(r.findings, f)
	if f.Status == backend.Problem {
		r.Problems++
	}
	if r.Output != nil {
		r.write(f)
	}
}

// AddAll adds several results.
func (r *Report) AddAll(findings []backend.Finding) {
	for _, f := range findings {
		r.Add(f)
	}
}

func (r *Report) write(f backend.Finding) {
	writeHanging(r.Output, fmt.Sprintf("%-8s %-13s", f.Status, f.Check), f.Text)
	if f.Advice != "" {
		writeHanging(r.Output, strings.Repeat(" ", 22), "-> "+f.Advice)
	}
}

// writeHanging writes text in lines for a terminal of 80 columns. All but the first begin below the text.
func writeHanging(w io.Writer, first, text string) {
	const width = 80
	line := first
	for _, word := range strings.Fields(text) {
		if len(line)+1+len(word) > width && len(line) > len(first) {
			fmt.Fprintln(w, line)
			line = strings.Repeat(" ", len(first))
		}
		line += " " + word
	}
	fmt.Fprintln(w, line)
}

// WriteJSON writes all findings as an array.
func (r *Report) WriteJSON(w io.Writer) error {
	type finding struct {
		Check  string         `json:"check"`
		Status backend.Status `json:"status"`
		Text   string         `json:"text"`
		Advice string         `json:"advice"`
	}
	array := make([]finding, len(r.findings))
	for i, f := range r.findings {
		array[i] = finding(f)
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(array)
}
