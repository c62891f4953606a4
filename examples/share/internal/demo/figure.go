package demo

import (
	"fmt"
	"strings"
	"time"
)

// The colours can be told apart by readers with colour blindness (Okabe and Ito). The new processes have the full colour.
const figureHead = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 960 430" font-family="system-ui, sans-serif" font-size="13" fill="#222">
<style>
	.a, .A { fill: #56b4e9 } .b, .B { fill: #e69f00 } .c, .C { fill: #009e73 }
	.a, .b, .c { opacity: 0.4 }
	.letter { font-size: 10px }
	.step { stroke: #666; stroke-dasharray: 5 4 }
</style>
<rect width="100%" height="100%" fill="#fff"/>
`

// figure draws the owners of the partitions over time, as an SVG image.
func (d *deployment) figure() string {
	const left, top, width, height = 80, 40, 860, 14 // height is that of a partition
	begin, end := d.steps[0].at, time.Now().Add(500*time.Millisecond)
	x := func(t time.Time) float64 { return left + width*t.Sub(begin).Seconds()/end.Sub(begin).Seconds() }
	var b strings.Builder
	b.WriteString(figureHead)
	for p := range Partitions {
		y := top + p*height
		fmt.Fprintf(&b, "<text x=\"%d\" y=\"%d\" text-anchor=\"end\" class=\"letter\">%d</text>\n", left-6, y+10, p)
		for i := 0; i < len(d.rows); {
			from, owner := d.rows[i].at, d.rows[i].owners[p]
			for i < len(d.rows) && d.rows[i].owners[p] == owner {
				i++
			}
			to := end
			if i < len(d.rows) {
				to = d.rows[i].at
			}
			if owner != '.' {
				fmt.Fprintf(&b, `<rect class="%c" x="%.1f" y="%d" width="%.1f" height="%d"/>`, owner, x(from), y, x(to)-x(from), height-1)
				fmt.Fprintf(&b, "<text class=\"letter\" x=\"%.1f\" y=\"%d\">%c</text>\n", x(from)+4, y+10, owner)
			}
		}
	}
	bottom := top + Partitions*height
	for _, s := range d.steps {
		fmt.Fprintf(&b, `<path class="step" d="M%.1f %dV%d"/>`, x(s.at), top-10, bottom)
		fmt.Fprintf(&b, "<text x=\"%.1f\" y=\"%d\">%s</text>\n", x(s.at), top-18, s.what)
	}
	for t := begin; t.Before(end); t = t.Add(time.Second) {
		fmt.Fprintf(&b, "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%.0f s</text>\n", x(t), bottom+20, t.Sub(begin).Seconds())
	}
	fmt.Fprintf(&b, "<text transform=\"translate(%d %d) rotate(-90)\" text-anchor=\"middle\">partition</text>\n</svg>\n", left-40, (top+bottom)/2)
	return b.String()
}
