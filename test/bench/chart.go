package main

import (
	"bytes"
	_ "embed"
	"html/template"
	"math"
	"os"
)

//go:embed chart.svg.tmpl
var chartSource string

// chart draws the speed of Simba beside that of each other library, on a logarithmic scale.
var chart = template.Must(template.New("chart").Parse(chartSource))

// titles are the measurements in the chart.
var titles = map[string]string{
	"alone":    "one lock alone",
	"names":    "32 goroutines, 32 names",
	"fresh":    "32 goroutines, new names",
	"work":     "20 names, 5 ms of work",
	"command":  "a command under a lock",
	"contend":  "8 clients, the same name",
	"queue100": "100 clients wait for a name",
	"unlock":   "one client waits for a name",
}

// bar is a line of the chart. All positions are in pixels.
type bar struct {
	Store, Title, Library, Ratio string
	Y, TextY                     int
	X, Width, RatioX             float64
	Faster                       bool
}

const (
	middle     = 610 // where the speeds are equal
	perDouble  = 40  // for each factor of two
	mostSlower = 2.5 // factors of two to the left; a longer bar would cover the name of the library
	mostFaster = 5   // and to the right; the figure beside a bar is exact also if the bar is cut
	lineHeight = 22
)

// writeChart writes a chart of all results that compare a library with Simba.
func writeChart(path string, results []result) error {
	var bars []bar
	y, store, title := 58, "", ""
	for _, r := range results {
		speed, compared := r.Figures[ratio]
		if titles[r.Measurement] == "" || !compared {
			continue
		}
		if r.Store != store || titles[r.Measurement] != title {
			y += lineHeight / 2
		}
		b := bar{Library: r.Library, Ratio: format(speed), Y: y, TextY: y + 13, Faster: speed >= 1}
		if r.Store != store {
			b.Store, title = r.Store, ""
		}
		if titles[r.Measurement] != title {
			b.Title = titles[r.Measurement]
		}
		store, title = r.Store, titles[r.Measurement]
		length := perDouble * min(max(math.Log2(speed), -mostSlower), mostFaster)
		b.X, b.Width, b.RatioX = middle+min(length, 0), math.Abs(length), middle+length
		bars = append(bars, b)
		y += lineHeight
	}
	var svg bytes.Buffer
	if err := chart.Execute(&svg, map[string]any{"Bars": bars, "Height": y + 44, "Bottom": y + 8, "Middle": middle}); err != nil {
		return err
	}
	return os.WriteFile(path, svg.Bytes(), 0o644)
}
